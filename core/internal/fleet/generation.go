package fleet

// A Generation is the release whose rules a pod follows. Each generation can do everything that the
// earlier ones can, so a version check is a comparison. Info.Version cannot serve that purpose,
// because the application chooses it.
type Generation int

const (
	// Version2 is 0.2.0, and also 0.1.0, because no flag distinguishes them.
	Version2 Generation = iota + 2

	// Version3 is 0.3.0. It follows migrations (R33) and maintenance (R36), trims the audit log (R35)
	// and reads archives.
	Version3

	// Version4 is 0.4.0. It serves its share of the lanes at level 1 (R38), runs tasks that are ordered
	// or have a deadline, removes finished tasks, and runs monitoring jobs during a hold.
	Version4

	// Version5 is 0.5.0. It supports level 2 (R12), sends and takes offers (R52), obeys overrides (R54),
	// reads and writes the roster (R56), and counts the trends of queues.
	Version5

	// Version6 is the release after 0.5.0. It reports failures for each queue and handler, and follows
	// the rules for ejections (R47) and suspects (R49).
	Version6
)

// Generation returns the latest generation for which the pod has set all flags, including those of
// the earlier generations. No other code should read the flags.
func (p *Info) Generation() Generation {
	switch {
	case !p.Migrates:
		return Version2
	case !p.Lanes || !p.Monitors:
		return Version3
	case !p.TakesOffers:
		return Version4
	case !p.Ejects:
		return Version5
	}
	return Version6
}

// SetCurrentGeneration sets the flags of this build. They include the flags of all earlier
// generations, because older pods read each flag separately.
func (p *Info) SetCurrentGeneration() {
	p.Migrates = true
	p.Lanes = true
	p.Monitors = true
	p.TakesOffers = true
	p.Ejects = true
}

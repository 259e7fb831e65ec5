package health

// An Obstacle is a reason why work cannot start. The zero value means that there is none.
type Obstacle struct {
	Cause  string
	Remedy Remedy
}

// Exists reports whether o is not the zero value.
func (o Obstacle) Exists() bool { return o.Cause != "" }

// Advice joins the cause and the remedy. It returns the zero value if there is no obstacle.
func (o Obstacle) Advice() Remedy {
	if !o.Exists() {
		return Remedy{}
	}
	return Advise(o.Cause, "; ", o.Remedy)
}

// String returns the text of [Obstacle.Advice].
func (o Obstacle) String() string { return o.Advice().String() }

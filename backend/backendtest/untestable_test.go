package backendtest

// untestableSentences returns the sentences of the [core.Store] contract that the suite cannot test. The
// map's keys are the sentences, and each value explains why that sentence is not tested. Every
// other sentence of the contract is enforced by a [Case].
func untestableSentences() map[string]string {
	const (
		prose    = "describes a purpose and adds no requirement"
		caller   = "applies to the engine, not to the store"
		faults   = "requires a network or server failure, which the backend's own tests inject"
		example  = "an example, not a requirement"
		settings = "the settings are specific to each backend, which must test them itself"
		design   = "describes how to implement a backend"
		clocks   = "describes the design; this suite cannot skew a clock"
		optional = "permits a behavior without requiring it"
	)
	return map[string]string{
		"[Task.Ordered] and [jobtype.Job.EveryPod] rely on one more property: once a read has shown a commit, later reads reflect all commits and session changes that were acknowledged before that commit was sent": "requires a lagging replica, which the dispatch simulation has",

		"A store has it if it reads from a primary, or from a replica that applies commits in order":    design,
		"Pods pass waiting tasks to each other by announcing the deletion of records that do not exist": caller,
		"If a store does not report those, an idle pod needs a few seconds to help a full one":          optional,

		"An IncidentRewriter is a Store that can change its incident log, which [EraseTasks] needs": prose,
		"The engine passes at most 64 entries, and may repeat a call":                               caller,

		"Store is the only interface that a backend must implement":                                                                         prose,
		"A store knows nothing about jobs, schedules or retries; the engine makes all decisions and saves them with compare-and-set writes": prose,
		"The backend contract consists of the rules below and the comments on the methods and their types":                                  prose,
		"Package backendtest has a case for every testable rule, and a backend is complete when it passes all of them":                      "checked by the tests of this package",
		"A simple counter could repeat a version if a failover loses acknowledged writes":                                                   faults,
		"If your store can lose writes in this way, compute the version as max(old version + 1, store time in microseconds)":                faults,
		"A store sends each write only once": faults,
		"Automatic retries in client libraries must be disabled for Apply, because only the engine may resend a write":   faults,
		"If there are many ended sessions, the result may omit the oldest ones, but not those that have only just ended": optional,
		"The cost of the query must not depend on the number of records outside the requested range":                     "a performance requirement, which the benchmarks measure",
		"Watch reconnects automatically": faults,
		"If every result has the error ErrUncertain, the server's reply never arrived, and only the Results field is meaningful": faults,
		"Most changes do not need to be announced":                                                                                                                caller,
		"A Checker is a Store that can check its server for settings that would violate the Store contract":                                                       settings,
		"The Check method reports every problem":                                                                                                                  settings,
		"In contrast, opening a store fails only for the worst settings: those that are certain to cause the loss of the pods' claims on runs":                    settings,
		"A DueCounter is a Store that can count entries of the due index without reading them":                                                                    prose,
		"With it, [Scheduler.Queues] counts a backlog of any size":                                                                                                prose,
		"The engine passes all stripes, no AfterKey and no Limit":                                                                                                 caller,
		"The cost must not grow in proportion to the result":                                                                                                      "a performance requirement, which depends on the backend's data structures",
		"A store that cannot count at present returns an error that matches [errors.ErrUnsupported]":                                                              optional,
		"A store may set Overfull if it is so far above its quota that the results of accepted work could exhaust it":                                             optional,
		"A Topic from 1 to 64 marks an announced change that concerns only a few pods":                                                                            caller,
		"A store may send it only to the pods that watch the topic (see [TopicsOf]), or ignore Topic":                                                             optional,
		"If Causal is true, the read must reflect every commit that this client has seen in a response or a change notification, but need not reflect later ones": optional,
		"A replica may then serve it without its leader":                                                                                                          optional,
		"Pods then store results without their details":                                                                                                           caller,
		"A Finding is a problem or a notable fact about a server's configuration":                                                                                 prose,
		"whether claims can be lost":                                                                                  example,
		"for example, \"maxmemory-policy\"":                                                                           example,
		"for example, \"allkeys-lru lets the server delete jobs\"":                                                    example,
		"for example, \"CONFIG SET maxmemory-policy noeviction\"":                                                     example,
		"A backend that has native leases can use them to implement Locker":                                           design,
		"Other backends embed a [RecordLocker], which needs only the other methods of [Store]":                        design,
		"Named locks need no backend code, because the engine stores them as ordinary records (see [Scheduler.Lock])": prose,
		"Session expiry never compares the clocks of different machines":                                              clocks,
		"If the store has no clock, pods use Heard to compare their clocks with each other":                           prose,
		"Even a retry after [ErrUncertain] must use a new ID":                                                         caller,
	}
}

package importer

import (
	"regexp"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/cli/handlers"
)

type podSpec struct {
	Containers     []container `yaml:"containers"`
	InitContainers []container `yaml:"initContainers"`
	Gates          []any       `yaml:"schedulingGates"`
	Deadline       int64       `yaml:"activeDeadlineSeconds"`
	Other          otherFields `yaml:",inline"`
}

type container struct {
	Name    string     `yaml:"name"`
	Image   string     `yaml:"image"`
	Command []string   `yaml:"command"`
	Args    []string   `yaml:"args"`
	Dir     string     `yaml:"workingDir"`
	Env     []variable `yaml:"env"`
	EnvFrom []any      `yaml:"envFrom"`
	Mounts  []struct {
		Path string `yaml:"mountPath"`
	} `yaml:"volumeMounts"`
	Other otherFields `yaml:",inline"`
}

type variable struct {
	Name  string      `yaml:"name"`
	Value string      `yaml:"value"`
	From  any         `yaml:"valueFrom"`
	Other otherFields `yaml:",inline"`
}

// setCommand sets the job's payload from the command of the first container.
func (p *podSpec) setCommand(e *Entry) {
	if len(p.Containers) == 0 {
		e.Lost = "the CronJob has no container"
		return
	}
	c := p.Containers[0]
	e.Text += ", image " + c.Image
	if len(c.Command) == 0 {
		e.Lost = "the container runs its image's entrypoint, which is not in the manifest; " +
			"add the entrypoint as the container's command, and import the manifest again"
		return
	}
	e.remark("the command ran in the image %s", c.Image)
	if others := slices.Concat(p.InitContainers, p.Containers[1:]); len(others) > 0 {
		names := make([]string, len(others))
		for i := range others {
			names[i] = others[i].Name
		}
		e.leaveOut("the job would run without these containers: %s; move their work into the first container's command and remove them",
			strings.Join(names, ", "))
	}
	env := c.environment(e)
	if len(c.Mounts) > 0 {
		paths := make([]string, len(c.Mounts))
		for i := range c.Mounts {
			paths[i] = c.Mounts[i].Path
		}
		e.remark("volumes were mounted at %s", strings.Join(paths, ", "))
	}
	argv := slices.Concat(c.Command, c.Args)
	for i := range argv {
		argv[i] = env.expand(e, "the command", argv[i])
	}
	e.requireDir(c.Dir, strings.Join(argv, " "), "use absolute paths, or set workingDir")
	e.setCommand(handlers.ExecPayload{Argv: argv, Dir: c.Dir, Env: env.values})
}

// A containerEnv holds the variables of a container.
type containerEnv struct {
	values   map[string]string
	external []string // names whose values come from the cluster
	envFrom  bool     // the cluster supplies further variables with unknown names
	inserted int      // total size of the expanded references, in bytes
}

// environment reads the variables in order, and reports those that come from the cluster.
func (c *container) environment(e *Entry) *containerEnv {
	env := &containerEnv{values: make(map[string]string), envFrom: len(c.EnvFrom) > 0}
	for _, v := range c.Env {
		if v.From != nil {
			env.external = append(env.external, v.Name)
			delete(env.values, v.Name)
			continue
		}
		env.values[v.Name] = env.expand(e, v.Name, v.Value)
	}
	missing := slices.Clone(env.external)
	if env.envFrom {
		missing = append(missing, "all of envFrom")
	}
	if len(missing) > 0 {
		e.remark("Kubernetes supplied these variables, so set them in the environment of the belfry pods, and pass passwords through the payload's secrets: %s", strings.Join(missing, ", "))
	}
	return env
}

var (
	reference = regexp.MustCompile(`\$\$|\$\([^)]*\)`)
	envName   = regexp.MustCompile(`^[\w.-]+$`)
	// serviceVariable matches the variables that Kubernetes sets for each Service.
	serviceVariable = regexp.MustCompile(`^[A-Z0-9_]+_(?:SERVICE_HOST|PORT)\w*$`)
)

// readFromPod returns the remedy for a reference to a variable that the cluster supplied. Its value may
// be a secret, so it must stay out of the payload.
func readFromPod(name string) string {
	return `let a shell script read "$` + name + `" from the pod's environment, because every viewer of the job can read a value in the payload`
}

// maxInserted bounds expansion, because variables that refer to each other can grow exponentially.
const maxInserted = 1 << 20

// expand replaces $(NAME) and $$ as Kubernetes does. Unknown references, such as a shell's $(date),
// stay unchanged. The place argument identifies the text in remarks.
func (env *containerEnv) expand(e *Entry, place, text string) string {
	return reference.ReplaceAllStringFunc(text, func(ref string) string {
		if ref == "$$" {
			return "$"
		}
		name := ref[2 : len(ref)-1]
		switch value, known := env.values[name]; {
		case env.inserted+len(value) > maxInserted:
			e.Lost = "the container's variables expand to more than 1 MiB; move large values to files"
		case known:
			env.inserted += len(value)
			return value
		case slices.Contains(env.external, name) || serviceVariable.MatchString(name):
			e.leaveOut("%s contains %s, which Kubernetes expands but belfry does not; %s", place, ref, readFromPod(name))
		case env.envFrom && envName.MatchString(name) && name == strings.ToUpper(name):
			e.leaveOut("%s contains %s, which envFrom may define; %s", place, ref, readFromPod(name))
		case env.envFrom && envName.MatchString(name): // probably a shell's command substitution
			e.remark("%s contains %s; if envFrom defined that variable, %s", place, ref, readFromPod(name))
		}
		return ref
	})
}

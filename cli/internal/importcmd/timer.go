package importcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/importer"
)

func timerCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "timer",
		Usage:     "convert systemd timers to a job file",
		ArgsUsage: "FILE...",
		Description: `Each FILE is a timer, a service or a drop-in. The command also searches the timer's directory for
the matching service, its template and any drop-in directories. Use - for standard input, which may
be the output of systemctl cat.

  belfry import timer /etc/systemd/system/backup.timer --tz Europe/Paris > jobs.yaml
  systemctl cat backup.timer backup.service | belfry import timer - --tz Europe/Paris`,
		Flags:  importFlags(),
		Action: env.Action(runTimer),
	}
}

func runTimer(env *cmdutil.Env, c *cli.Context) error {
	names := c.Args().Slice()
	if len(names) == 0 {
		return cmdutil.Usagef("FILE is missing; see %s --help", c.Command.HelpName)
	}
	opts, err := importOptions(c)
	if err != nil {
		return err
	}
	inputs := unitInputs{env: env}
	if err := inputs.collect(names); err != nil {
		return cmdutil.Usagef("%w; give the paths of the .timer and .service files, or \"-\" for standard input", err)
	}
	file := cmdutil.DisplayName(names[0])
	result, err := importer.Timers(inputs.units, opts)
	if err != nil {
		return importError(file, err)
	}
	if !slices.Contains(names, "-") {
		result.Differs = append(result.Differs, "drop-ins in other directories were not read; pipe in systemctl cat to include them")
	}
	return printResult(env, file, result)
}

// unitInputs collects unit files. A later file overrides an earlier file of the same name.
type unitInputs struct {
	env   *cmdutil.Env
	units []importer.Unit
}

// collect reads the named files, and the drop-ins and services in their directories.
func (in *unitInputs) collect(names []string) error {
	for _, name := range slices.Backward(names) {
		if err := in.read(name); err != nil {
			return err
		}
	}
	for _, name := range names {
		if err := in.dropIns(name); err != nil {
			return err
		}
	}
	services := importer.Services(in.units) // A drop-in may have changed Unit=.
	for _, name := range names {
		if service, ok := services[filepath.Base(name)]; ok && name != "-" {
			if err := in.service(filepath.Dir(name), filepath.Base(service)); err != nil {
				return err
			}
		}
	}
	return nil
}

// read adds a file with a lower precedence than the files read so far.
func (in *unitInputs) read(name string) error {
	text, err := in.env.ReadInput(name, importer.MaxLength)
	if err != nil {
		return err
	}
	in.units = slices.Insert(in.units, 0, importer.Unit{Name: filepath.ToSlash(name), Text: string(text)})
	return nil
}

// service reads a service's file, template and drop-ins, if dir has them.
func (in *unitInputs) service(dir, name string) error {
	for _, file := range slices.Compact([]string{name, importer.Template(name)}) {
		if err := in.read(filepath.Join(dir, file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return in.dropIns(filepath.Join(dir, name))
}

// dropIns reads the drop-ins next to a unit file.
func (in *unitInputs) dropIns(name string) error {
	if ext := filepath.Ext(name); ext != ".timer" && ext != ".service" {
		return nil
	}
	for _, owner := range importer.DropInOwners(filepath.Base(name)) {
		dir := filepath.Join(filepath.Dir(name), owner+".d")
		files, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("read drop-ins: %w", err)
		}
		for _, f := range files {
			if filepath.Ext(f.Name()) != ".conf" || f.Name()[0] == '.' {
				continue
			}
			if err := in.read(filepath.Join(dir, f.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

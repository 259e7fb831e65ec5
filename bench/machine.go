package bench

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/bench/figure"
)

// ThisMachine describes the local machine. Details that the operating system does not provide are
// left empty.
func ThisMachine() figure.Machine {
	return figure.Machine{
		Cores: runtime.NumCPU(), CPU: fieldOf("/proc/cpuinfo", "model name"), Memory: kilobytes(fieldOf("/proc/meminfo", "MemTotal")),
		OS: runtime.GOOS + "/" + runtime.GOARCH, Kernel: kernel(), Go: runtime.Version(),
	}
}

// fieldOf returns the first value of the named field in a file of "name: value" lines, or "" if
// there is none.
func fieldOf(file, name string) string {
	data, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(data)) {
		if k, v, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(k) == name {
			return strings.TrimSpace(v)
		}
	}
	return ""
}

// kilobytes converts text such as "1234 kB" to bytes. It returns 0 for invalid text.
func kilobytes(text string) int64 {
	number, ok := strings.CutSuffix(text, " kB")
	n, err := strconv.ParseInt(number, 10, 64)
	if !ok || err != nil {
		return 0
	}
	return n << 10
}

func kernel() string {
	data, err := os.ReadFile("/proc/sys/kernel/osrelease")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// residentMemory releases free memory to the operating system and returns the resident set size of
// this process. If the system does not report that size, it returns the memory held by the Go
// runtime.
func residentMemory() int64 {
	debug.FreeOSMemory()
	if rss := kilobytes(fieldOf("/proc/self/status", "VmRSS")); rss > 0 {
		return rss
	}
	return int64(runtimeMetric("/memory/classes/total:bytes") - runtimeMetric("/memory/classes/heap/released:bytes"))
}

// liveHeap returns the bytes of this process's reachable heap objects.
func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its contents for one collection
	return int64(runtimeMetric("/gc/heap/live:bytes"))
}

// runtimeMetric returns an integer metric of package runtime/metrics.
func runtimeMetric(name string) uint64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// ticksPerSecond is the unit of /proc/stat (USER_HZ), which is fixed on Linux.
const ticksPerSecond = 100

// machineCPU returns the CPU seconds used by all processes since boot. It returns false if the
// system does not report them.
func machineCPU() (float64, bool) {
	data, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, false
	}
	line, _, _ := strings.Cut(string(data), "\n")
	return busyOf(line)
}

// busyOf returns the busy CPU seconds in the first line of /proc/stat. The fields are user, nice,
// system, idle, iowait, irq, softirq and steal. Later fields are already included in these.
func busyOf(line string) (float64, bool) {
	const name, idle, iowait, steal = 0, 4, 5, 8
	fields := strings.Fields(line)
	if len(fields) <= steal || fields[name] != "cpu" {
		return 0, false
	}
	sum := 0.0
	for i := name + 1; i <= steal; i++ {
		n, err := strconv.ParseFloat(fields[i], 64)
		if err != nil {
			return 0, false
		}
		if i != idle && i != iowait {
			sum += n
		}
	}
	return sum / ticksPerSecond, true
}

package step

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// OutputKey returns the key of the output record for the attempt with the given fencing token.
func OutputKey(job string, token uint64) string {
	return keyspace.OutputPrefix + job + "/" + strconv.FormatUint(token, 10)
}

// ParseOutputKey is the inverse of OutputKey.
func ParseOutputKey(key string) (job string, token uint64, err error) {
	rest, ok := strings.CutPrefix(key, keyspace.OutputPrefix)
	job, number, found := strings.CutLast(rest, "/")
	if !ok || !found {
		return "", 0, fmt.Errorf("%q is not the key of a run's output record", key)
	}
	token, err = strconv.ParseUint(number, 10, 64)
	if err != nil {
		return "", 0, fmt.Errorf("%q is not the key of a run's output record: %w", key, err)
	}
	return job, token, nil
}

// outputHeader is stored in the State of an output record. The output text is stored unencoded in
// the record's Spec, because a store that is running out of space rejects writes to Spec first.
type outputHeader struct {
	Format int          `json:"f"`
	Wrote  int64        `json:"n"`
	At     clock.Micros `json:"at"`
}

// EncodeOutput returns an output record without its key. text is the most recent output, and wrote
// is the total number of bytes that the run has written.
func EncodeOutput(text []byte, wrote int64, at clock.Micros) storetype.Record {
	return storetype.Record{State: format.MarshalPlain(&outputHeader{Format: format.Version, Wrote: wrote, At: at}), Spec: text}
}

// DecodeOutput decodes an output record. It returns the zero Output if the record does not exist.
func DecodeOutput(record *storetype.Record) (jobtype.Output, error) {
	var h outputHeader
	if record.Version == 0 {
		return jobtype.Output{}, nil
	}
	if err := json.Unmarshal(record.State, &h); err != nil {
		return jobtype.Output{}, fmt.Errorf("cannot decode a run's output: %w", err)
	}
	if h.Format > format.Version {
		return jobtype.Output{}, fmt.Errorf("cannot decode a run's output: %w", errs.ErrFormat)
	}
	if h.Wrote < int64(len(record.Spec)) {
		return jobtype.Output{}, errors.New("cannot decode a run's output: the record holds more text than its header says the run wrote")
	}
	return jobtype.Output{Text: string(record.Spec), Wrote: h.Wrote, At: h.At.Time()}, nil
}

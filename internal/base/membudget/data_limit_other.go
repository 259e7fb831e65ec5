//go:build !linux

package membudget

import "errors"

func dataLimit() (uint64, error) { return 0, errors.ErrUnsupported }

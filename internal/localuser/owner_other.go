//go:build !linux

package localuser

import (
	"errors"
	"net/netip"
)

func connectionOwner(_, _ netip.AddrPort) (int, error) { return 0, errors.ErrUnsupported }

func listenerOwner(netip.AddrPort) (int, error) { return 0, errors.ErrUnsupported }

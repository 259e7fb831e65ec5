package transport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/localuser"
)

const otherAccountRemedy = "use the account that runs the cluster, or give all members and clients the same secret_file"

// OwnerOnly returns a Security for plain TCP on loopback, which refuses other accounts. It requires
// [localuser.Available].
func OwnerOnly() Security { return Security{ownerOnly: true} }

// admitOwner refuses and closes a connection from another account. The connection's first byte
// selects the protocol of the refusal.
func admitOwner(c net.Conn, first byte) error {
	err := localuser.CheckClient(c)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, localuser.ErrNoSocket):
		err = io.EOF // the client has gone, which is routine
	case errors.Is(err, localuser.ErrOtherAccount):
		refuse(c, first, &ResponseError{
			Status: http.StatusForbidden, Code: "refused",
			Message: "the member has no secret, so it accepts only its own account and root; " + otherAccountRemedy,
		})
	}
	linger(c)
	return err
}

// checkServerOwner returns an error if another account listens at the loopback address that c has
// dialed. Members at other addresses have a secret or certificates, and refuse c with that reason.
func checkServerOwner(c net.Conn) error {
	if remote, ok := c.RemoteAddr().(*net.TCPAddr); ok && !remote.IP.IsLoopback() {
		return nil
	}
	err := localuser.CheckServer(c)
	if errors.Is(err, localuser.ErrOtherAccount) {
		return fmt.Errorf("%s: %w: %w; %s", c.RemoteAddr(), core.ErrRefused, err, otherAccountRemedy)
	}
	return err
}

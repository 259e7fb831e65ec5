package localuser

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"
)

// Constants and structures of sock_diag(7).
const (
	sockDiagByFamily = 20
	noCookie         = ^uint32(0)
	allStates        = ^uint32(0)
	stateListen      = 10
)

// A socketID is a struct inet_diag_sockid. Its ports and addresses are in network byte order.
type socketID struct {
	LocalPort, RemotePort [2]byte
	Local, Remote         [16]byte
	Interface             uint32
	Cookie                [2]uint32
}

// A diagRequest is a netlink header followed by a struct inet_diag_req_v2.
type diagRequest struct {
	Header           syscall.NlMsghdr
	Family, Protocol uint8
	_                [2]byte
	States           uint32
	ID               socketID
}

// A socketInfo is a struct inet_diag_msg.
type socketInfo struct {
	_, State, _, _ uint8
	_              socketID
	_              [3]uint32
	UID, Inode     uint32
}

// connectionOwner returns the user ID of the socket that is connected from local to remote.
func connectionOwner(local, remote netip.AddrPort) (int, error) {
	info, err := findSocket(local, remote)
	if err != nil {
		return 0, err
	}
	// Without such a connection, the kernel returns a listener on the same port. A socket that its
	// process has closed has no inode, and appears to belong to root.
	if info.State == stateListen || info.Inode == 0 {
		return 0, ErrNoSocket
	}
	return int(info.UID), nil
}

// listenerOwner returns the user ID of the socket that accepts connections to addr.
func listenerOwner(addr netip.AddrPort) (int, error) {
	info, err := findSocket(addr, netip.AddrPortFrom(addr.Addr(), 0)) // no connection has port 0
	return int(info.UID), err
}

// findSocket returns the TCP socket that would receive a packet from remote to local.
func findSocket(local, remote netip.AddrPort) (socketInfo, error) {
	if !local.IsValid() || !remote.IsValid() {
		return socketInfo{}, ErrNoSocket
	}
	request := diagRequest{Family: syscall.AF_INET6, Protocol: syscall.IPPROTO_TCP, States: allStates}
	if local.Addr().Is4() {
		request.Family = syscall.AF_INET
	}
	request.Header = syscall.NlMsghdr{
		Len:  uint32(binary.Size(request)),
		Type: sockDiagByFamily, Flags: syscall.NLM_F_REQUEST,
	}
	request.ID.Cookie = [2]uint32{noCookie, noCookie}
	binary.BigEndian.PutUint16(request.ID.LocalPort[:], local.Port())
	binary.BigEndian.PutUint16(request.ID.RemotePort[:], remote.Port())
	copy(request.ID.Local[:], local.Addr().AsSlice())
	copy(request.ID.Remote[:], remote.Addr().AsSlice())

	reply, err := exchange(request)
	if err != nil {
		return socketInfo{}, fmt.Errorf("sock_diag: %w", err)
	}
	if reply.Header.Type != sockDiagByFamily {
		return socketInfo{}, ErrNoSocket
	}
	var info socketInfo
	if _, err := binary.Decode(reply.Data, binary.NativeEndian, &info); err != nil {
		return socketInfo{}, fmt.Errorf("sock_diag: %w", err)
	}
	return info, nil
}

// exchange sends a request to the kernel, which queues its reply before the send returns.
func exchange(request diagRequest) (syscall.NetlinkMessage, error) {
	var none syscall.NetlinkMessage
	packet, err := binary.Append(nil, binary.NativeEndian, request)
	if err != nil {
		return none, fmt.Errorf("encode the request: %w", err)
	}
	fd, err := syscall.Socket(syscall.AF_NETLINK, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, syscall.NETLINK_INET_DIAG)
	if err != nil {
		return none, os.NewSyscallError("socket", err)
	}
	defer syscall.Close(fd) //nolint:errcheck // the reply has been read
	if err := syscall.Sendto(fd, packet, 0, &syscall.SockaddrNetlink{Family: syscall.AF_NETLINK}); err != nil {
		return none, os.NewSyscallError("sendto", err)
	}
	buffer := make([]byte, 4096)
	n, _, err := syscall.Recvfrom(fd, buffer, syscall.MSG_DONTWAIT)
	if err != nil {
		return none, os.NewSyscallError("recvfrom", err)
	}
	replies, err := syscall.ParseNetlinkMessage(buffer[:n])
	if err != nil || len(replies) == 0 {
		return none, errors.New("the kernel's reply is malformed")
	}
	return replies[0], nil
}

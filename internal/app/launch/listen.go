package launch

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/paretopress/paretopress/internal/fault"
)

// Listen serves HTTP for a tool of the user's at an address, host:port or a port alone, until stop
// is called. Without a host only this machine reaches it.
func Listen(flag, address string, h http.Handler) (url string, stop func(), err error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = "", address
	}
	l, err := net.Listen("tcp", net.JoinHostPort(cmp.Or(host, "127.0.0.1"), port))
	if errors.As(err, new(*net.AddrError)) || errors.As(err, new(*net.DNSError)) {
		return "", nil, fault.Usage("%s: %q is not an address such as 127.0.0.1:9090", flag, address)
	}
	if err != nil {
		return "", nil, fmt.Errorf("%s: %w", flag, err)
	}
	server := &http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(l) }() // until stop
	return "http://" + l.Addr().String(), func() { _ = server.Close() }, nil
}

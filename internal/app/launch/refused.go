package launch

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// handshakes notes what happens while a client connects by TLS. gRPC reports the errors as text,
// and not that a server which then hangs up had asked for a certificate.
type handshakes struct {
	failed atomic.Pointer[error] // the last one
	asked  atomic.Bool           // the server asked for the client's certificate
}

// watch has a client note its handshakes.
func watch(o *client.ConnectionOptions) *handshakes {
	h := &handshakes{}
	if o.TLS == nil {
		return h
	}
	o.TLS = o.TLS.Clone()
	own := o.TLS.Certificates
	o.TLS.GetClientCertificate = func(r *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		h.asked.Store(true)
		for i := range own { // as without this function
			if r.SupportsCertificate(&own[i]) == nil {
				return &own[i], nil
			}
		}
		return &tls.Certificate{}, nil
	}
	o.DialOptions = append(o.DialOptions, grpc.WithTransportCredentials(watched{credentials.NewTLS(o.TLS), h}))
	return h
}

// watched are credentials whose handshakes are noted.
type watched struct {
	credentials.TransportCredentials
	handshakes *handshakes
}

func (w watched) ClientHandshake(ctx context.Context, authority string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secure, info, err := w.TransportCredentials.ClientHandshake(ctx, authority, c)
	if err != nil {
		w.handshakes.failed.Store(&err)
	}
	return secure, info, err
}

func (w watched) Clone() credentials.TransportCredentials {
	return watched{w.TransportCredentials.Clone(), w.handshakes}
}

// hangsUp is what a server also does for a moment while it starts.
const hangsUp = "it closed the connection: it is down, is not a Temporal server, or requires TLS (set TEMPORAL_TLS=true)"

// errHangsUp is the error with that reason.
var errHangsUp = errors.New(hangsUp)

// why returns what is wrong between a client with the options o and its server, which answered with
// err, or an empty string if the error says it best.
func (h *handshakes) why(o client.Options, err error) string {
	var failed error
	if e := h.failed.Load(); e != nil {
		failed = *e
	}
	var (
		invalid x509.CertificateInvalidError
		unknown x509.UnknownAuthorityError
		host    x509.HostnameError
		record  tls.RecordHeaderError
	)
	switch {
	case errors.As(failed, &invalid) && invalid.Reason == x509.Expired:
		return "its certificate " + validity(invalid.Cert)
	case errors.As(failed, &unknown):
		return "its certificate is from an authority that this machine does not know; " +
			"set TEMPORAL_TLS_SERVER_CA_CERT_PATH to the authority's certificate"
	case errors.As(failed, &host):
		return fmt.Sprintf("its certificate is not for %s; set TEMPORAL_TLS_SERVER_NAME to the name in the certificate", host.Host)
	case errors.As(failed, &record):
		return "it does not use TLS; set TEMPORAL_TLS=false"
	case failed != nil:
		return ""
	}
	switch code := serviceerror.ToStatus(err).Code(); {
	case code == codes.Unauthenticated || code == codes.PermissionDenied:
		if o.Credentials == nil {
			return "it requires an API key; set TEMPORAL_API_KEY"
		}
		return "it refuses the API key"
	case code != codes.Unavailable:
		return ""
	case h.asked.Load() && len(o.ConnectionOptions.TLS.Certificates) == 0:
		return "it requires a client certificate; set TEMPORAL_TLS_CLIENT_CERT_PATH and TEMPORAL_TLS_CLIENT_KEY_PATH"
	case h.asked.Load():
		return "it refuses the client certificate"
	case o.ConnectionOptions.TLS == nil && strings.Contains(err.Error(), "server preface"):
		return hangsUp
	}
	return ""
}

// validity says since or until when a certificate is valid, if not now.
func validity(c *x509.Certificate) string {
	const layout = "2006-01-02 15:04 MST"
	now := time.Now().UTC()
	switch {
	case now.Before(c.NotBefore):
		return fmt.Sprintf("is valid from %s; this machine's clock, which may be wrong, says %s", c.NotBefore.UTC().Format(layout), now.Format(layout))
	case now.After(c.NotAfter):
		return fmt.Sprintf("expired on %s; this machine's clock says %s", c.NotAfter.UTC().Format(layout), now.Format(layout))
	}
	return ""
}

// checkCertificates returns an error if a client certificate is not valid now. Servers give no
// reason when they refuse it.
func checkCertificates(o client.ConnectionOptions) error {
	if o.TLS == nil {
		return nil
	}
	for _, c := range o.TLS.Certificates {
		if c.Leaf == nil {
			continue
		}
		if why := validity(c.Leaf); why != "" {
			return fault.Usage("the client certificate for the Temporal server %s", why)
		}
	}
	return nil
}

// checkNamespace returns an error if the server does not have the namespace of a client with the
// options o, or refuses the client there. Other commands of Temporal would say so one by one.
func checkNamespace(ctx context.Context, c client.Client, o client.Options) error {
	_, err := c.WorkflowService().DescribeNamespace(ctx, &workflowservice.DescribeNamespaceRequest{Namespace: o.Namespace})
	switch code := serviceerror.ToStatus(err).Code(); {
	case errors.As(err, new(*serviceerror.NamespaceNotFound)):
		return fmt.Errorf("the Temporal server at %s has %w %s: name another one with --namespace, or create it with: temporal operator namespace create --address %s --namespace %s",
			o.HostPort, errNoNamespace, o.Namespace, o.HostPort, jobs.ShellWord(o.Namespace))
	case code == codes.NotFound:
		return fmt.Errorf("the Temporal server at %s has %w %s; choose another with --namespace or TEMPORAL_NAMESPACE", o.HostPort, errNoNamespace, o.Namespace)
	case code == codes.PermissionDenied || code == codes.Unauthenticated:
		return fmt.Errorf("the Temporal server at %s gives no access to namespace %s: %w", o.HostPort, o.Namespace, err)
	}
	return nil // what else is wrong, the next call says
}

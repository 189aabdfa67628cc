package cli

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"maps"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/devserver"
)

// authority issues certificates.
type authority struct {
	t    *testing.T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	file string // its certificate
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	a := &authority{t: t, file: filepath.Join(t.TempDir(), "ca.pem")}
	var err error
	a.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	self := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test authority"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, NotBefore: time.Now().Add(-9000 * time.Hour), NotAfter: time.Now().Add(9000 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, self, self, a.key.Public(), a.key)
	require.NoError(t, err)
	a.cert, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(a.file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	return a
}

// issue returns a certificate for 127.0.0.1, valid from and until these times from now, with its
// files.
func (a *authority) issue(from, until time.Duration) (cert tls.Certificate, certFile, keyFile string) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(a.t, err)
	c := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: "test"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		NotBefore:   time.Now().Add(from), NotAfter: time.Now().Add(until)}
	der, err := x509.CreateCertificate(rand.Reader, c, a.cert, key.Public(), a.key)
	require.NoError(a.t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(a.t, err)
	certPEM, keyPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	cert, err = tls.X509KeyPair(certPEM, keyPEM)
	require.NoError(a.t, err)
	dir := a.t.TempDir()
	certFile, keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	require.NoError(a.t, os.WriteFile(certFile, certPEM, 0o600))
	require.NoError(a.t, os.WriteFile(keyFile, keyPEM, 0o600))
	return cert, certFile, keyFile
}

// gateway serves a Temporal server by TLS to those who have the API key, if one is given, and
// returns its address.
func gateway(t *testing.T, server string, c *tls.Config, key string) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server})
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	inner := &http.Transport{Protocols: new(http.Protocols)}
	inner.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(inner.CloseIdleConnections)
	proxy.Transport = inner
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if key != "" && r.Header.Get("Authorization") != "Bearer "+key {
			w.Header().Set("Content-Type", "application/grpc")
			w.Header().Set("Grpc-Status", "16")
			w.Header().Set("Grpc-Message", "Request unauthorized.")
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	front.EnableHTTP2 = true
	front.Config.ErrorLog = proxy.ErrorLog
	front.TLS = c
	front.StartTLS()
	t.Cleanup(front.Close)
	return front.Listener.Addr().String()
}

// TestRefused checks what a user reads, in one line, where a server cannot be used by TLS or an API
// key.
func TestRefused(t *testing.T) {
	server, err := devserver.Start(devserver.Options{DataDir: t.TempDir(), UIPort: -1})
	require.NoError(t, err)
	t.Cleanup(func() { _ = server.Stop(context.Background()) }) // after the gateways
	ours, other := newAuthority(t), newAuthority(t)
	valid, certFile, keyFile := ours.issue(-time.Hour, time.Hour)
	expired, expiredFile, expiredKey := ours.issue(-2*time.Hour, -time.Hour)
	early, earlyFile, earlyKey := ours.issue(2*time.Hour, 3*time.Hour)
	foreign, foreignFile, foreignKey := other.issue(-time.Hour, time.Hour)
	clients := x509.NewCertPool()
	clients.AddCert(ours.cert)
	serve := func(c tls.Certificate, key string) string {
		return gateway(t, server.Address(), &tls.Config{Certificates: []tls.Certificate{c}}, key)
	}
	open, keyed := serve(valid, ""), serve(valid, "the right key")
	mutual := gateway(t, server.Address(), &tls.Config{Certificates: []tls.Certificate{valid}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients}, "")
	const certs, keys = "TEMPORAL_TLS_CLIENT_CERT_PATH", "TEMPORAL_TLS_CLIENT_KEY_PATH"

	const reached = "workflow not found"
	for name, tt := range map[string]struct {
		address string
		env     map[string]string
		want    string
	}{
		"TLS":                        {open, nil, reached},
		"expired":                    {serve(expired, ""), nil, "its certificate expired on"},
		"not yet valid":              {serve(early, ""), nil, "this machine's clock, which may be wrong, says"},
		"unknown authority":          {serve(foreign, ""), nil, "TEMPORAL_TLS_SERVER_CA_CERT_PATH"},
		"another name":               {open, map[string]string{"TEMPORAL_TLS_SERVER_NAME": "temporal.example"}, "not for temporal.example"},
		"without TLS":                {open, map[string]string{"TEMPORAL_TLS": "false"}, "TEMPORAL_TLS=true"},
		"with TLS":                   {server.Address(), nil, "TEMPORAL_TLS=false"},
		"API key":                    {keyed, map[string]string{"TEMPORAL_API_KEY": "the right key"}, reached},
		"wrong API key":              {keyed, map[string]string{"TEMPORAL_API_KEY": "the wrong key"}, "it refuses the API key"},
		"no API key":                 {keyed, nil, "TEMPORAL_API_KEY"},
		"client certificate":         {mutual, map[string]string{certs: certFile, keys: keyFile}, reached},
		"no client certificate":      {mutual, nil, certs},
		"expired client certificate": {mutual, map[string]string{certs: expiredFile, keys: expiredKey}, "the client certificate for the Temporal server expired on"},
		"early client certificate":   {mutual, map[string]string{certs: earlyFile, keys: earlyKey}, "this machine's clock, which may be wrong, says"},
		"foreign client certificate": {mutual, map[string]string{certs: foreignFile, keys: foreignKey}, "it refuses the client certificate"},
		"no namespace":               {open, map[string]string{"TEMPORAL_NAMESPACE": "elsewhere"}, "has no namespace elsewhere"},
	} {
		t.Run(name, func(t *testing.T) {
			env := dataEnv(t)
			env["TEMPORAL_ADDRESS"], env["TEMPORAL_TLS_SERVER_CA_CERT_PATH"] = tt.address, ours.file
			maps.Copy(env, tt.env)
			r := call(t, env, "jobs", "show", "some-run")
			require.Contains(t, r.err, tt.want)
			require.Equal(t, 1, strings.Count(r.err, "\n"), r.err)
			require.NotContains(t, r.err, "the wrong key")
		})
	}
}

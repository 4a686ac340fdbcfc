package authority

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"
)

// NodeURI identifies a node in its certificate.
func NodeURI(node string) *url.URL {
	return &url.URL{Scheme: "kvstore", Host: "node", Path: "/" + node}
}

// SplitHosts tells names from addresses.
func SplitHosts(hosts []string) (names []string, addresses []net.IP) {
	for _, host := range hosts {
		if address := net.ParseIP(host); address != nil {
			addresses = append(addresses, address)
		} else {
			names = append(names, host)
		}
	}
	return names, addresses
}

// NodeFiles returns a node's certificate and key. It keeps the present ones for
// two thirds of their life, unless the hosts or the signer have changed.
func (a *Authority) NodeFiles(node string, hosts []string, life time.Duration, present Files, now time.Time) (Files, error) {
	names, addresses := SplitHosts(hosts)
	files := Files{Certificate: present[Certificate], Key: present[Key], Trusted: a.files[Trusted]}
	if pair, err := tls.X509KeyPair(files[Certificate], files[Key]); err == nil {
		leaf := pair.Leaf
		if leaf.NotAfter.Sub(now) > life/3 && leaf.CheckSignatureFrom(a.signer.Leaf) == nil &&
			slices.Equal(leaf.DNSNames, names) && slices.EqualFunc(leaf.IPAddresses, addresses, net.IP.Equal) {
			return files, nil
		}
	}
	made, err := issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: node}, URIs: []*url.URL{NodeURI(node)}, DNSNames: names, IPAddresses: addresses,
		NotBefore:   now.Add(-clockSlack),
		NotAfter:    now.Add(life),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, &a.signer)
	if err != nil {
		return nil, err
	}
	files[Certificate], files[Key], err = encode(made)
	return files, err
}

// CheckNode checks what an issuer has made, so that files which a node would refuse never replace good ones.
func CheckNode(node string, files Files) error {
	pair, err := tls.X509KeyPair(files[Certificate], files[Key])
	if err != nil {
		return fmt.Errorf("tls.crt and tls.key must be a certificate and its key: %w", err)
	}
	if !slices.ContainsFunc(pair.Leaf.URIs, func(uri *url.URL) bool { return uri.String() == NodeURI(node).String() }) {
		return fmt.Errorf("tls.crt lacks the URI %s; let the issuer sign URIs", NodeURI(node))
	}
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	if !options.Roots.AppendCertsFromPEM(files[Trusted]) {
		return errors.New("ca.crt is missing; use an issuer with a private CA, such as one of the type CA or Vault")
	}
	// The issuer's clock may be ahead.
	options.CurrentTime = slices.MaxFunc([]time.Time{time.Now(), pair.Leaf.NotBefore}, time.Time.Compare)
	options.Intermediates.AppendCertsFromPEM(files[Certificate])
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := pair.Leaf.Verify(options); err != nil {
			return fmt.Errorf("tls.crt must be valid for servers and clients, and signed by ca.crt: %w", err)
		}
	}
	return nil
}

// TrustEnd returns when the last chain from a node's certificate to ca.crt expires, or zero if none is valid now.
func TrustEnd(leaf *x509.Certificate, files Files) (end time.Time) {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Roots.AppendCertsFromPEM(files[Trusted])
	options.Intermediates.AppendCertsFromPEM(files[Certificate])
	chains, _ := leaf.Verify(options)
	for _, chain := range chains {
		first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(end) {
			end = first.NotAfter
		}
	}
	return end
}

// Bundle returns each certificate of the PEM files once, in a fixed order.
func Bundle(files ...[]byte) []byte {
	var certificates []string
	for _, rest := range files {
		for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
			certificates = append(certificates, string(pem.EncodeToMemory(block)))
		}
	}
	slices.Sort(certificates)
	return []byte(strings.Join(slices.Compact(certificates), ""))
}

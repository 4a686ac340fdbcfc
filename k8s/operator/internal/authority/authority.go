// Package authority makes and renews the certificate authority of a cluster.
package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Lifetime is that of an authority which this package makes.
const Lifetime = 3650 * 24 * time.Hour

// The keys of the Secret. The first three are those that cert-manager writes.
const (
	Certificate     = "tls.crt"
	Key             = "tls.key"
	Trusted         = "ca.crt"
	nextCertificate = "next.crt"
	nextKey         = "next.key"
)

const clockSlack = time.Hour

// Files is the content of an authority's Secret.
type Files map[string][]byte

// Authority is Files that were found usable.
type Authority struct {
	files   Files
	signer  tls.Certificate
	trusted *x509.CertPool
}

// New makes an authority.
func New(now time.Time) (Files, error) {
	made, err := issue(&x509.Certificate{
		Subject:               pkix.Name{CommonName: "kvstore " + rand.Text()},
		NotBefore:             now.Add(-clockSlack),
		NotAfter:              now.Add(Lifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}, nil)
	if err != nil {
		return nil, err
	}
	certificate, key, err := encode(made)
	return Files{Certificate: certificate, Key: key, Trusted: certificate}, err
}

func encode(pair tls.Certificate) (chain, key []byte, err error) {
	for _, der := range pair.Certificate {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	der, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return chain, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// issue makes a key with its certificate, which signs itself if there is no signer.
func issue(template *x509.Certificate, signer *tls.Certificate) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	if signer == nil {
		signer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, key.Public(), signer.PrivateKey)
	return tls.Certificate{Certificate: append([][]byte{der}, signer.Certificate...), PrivateKey: key}, err
}

// Load checks that the files can sign certificates which they also trust.
func Load(files Files, now time.Time) (*Authority, error) {
	signer, err := tls.X509KeyPair(files[Certificate], files[Key])
	if err != nil {
		return nil, fmt.Errorf("tls.crt and tls.key must be a certificate and its key: %w", err)
	}
	if !signer.Leaf.IsCA {
		return nil, errors.New("tls.crt must be a CA certificate; `kvstore cert create-ca` creates one")
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(files[Trusted])
	if _, err := signer.Leaf.Verify(x509.VerifyOptions{Roots: trusted, CurrentTime: now}); err != nil {
		return nil, fmt.Errorf("tls.crt must be valid and included in ca.crt: %w", err)
	}
	return &Authority{files, signer, trusted}, nil
}

// Fingerprint changes whenever the nodes must read the files again.
func (a *Authority) Fingerprint() string {
	return fmt.Sprintf("%.8x", sha256.Sum256(slices.Concat(a.files[Certificate], a.files[Trusted])))
}

// Login returns TLS settings that log `user` in at `server` for an hour.
func (a *Authority) Login(user, server string, now time.Time) (*tls.Config, error) {
	own, err := issue(&x509.Certificate{
		Subject:     pkix.Name{CommonName: user},
		NotBefore:   now.Add(-clockSlack),
		NotAfter:    now.Add(clockSlack),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, &a.signer)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: server, RootCAs: a.trusted, Certificates: []tls.Certificate{own},
	}, err
}

// Renewed returns the files of the next stage, or nil if none is due.
//
// After two thirds of its life, an authority's successor becomes trusted. After
// five sixths the successor signs. Clients fetch ca.crt in between.
//
// Requires: all nodes run with the present files.
func (a *Authority) Renewed(now time.Time) (Files, error) {
	life, left := a.signer.Leaf.NotAfter.Sub(a.signer.Leaf.NotBefore), a.signer.Leaf.NotAfter.Sub(now)
	hasNext := len(a.files[nextKey]) > 0
	switch {
	case !hasNext && left < life/3:
		next, err := New(now)
		files := maps.Clone(a.files)
		files[nextCertificate], files[nextKey] = next[Certificate], next[Key]
		files[Trusted] = slices.Concat(next[Certificate], files[Certificate])
		return files, err
	case hasNext && left < life/6:
		return Files{Certificate: a.files[nextCertificate], Key: a.files[nextKey], Trusted: a.files[Trusted]}, nil
	}
	return nil, nil
}

package controller

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kvstore.example/kvstore/k8s/operator/internal/authority"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
)

const (
	waitingForCertificates = "WaitingForCertificates"
	notRenewed             = "CertificateNotRenewed"
	issuedForAnnotation    = "cert-manager.io/certificate-name"
)

// ensureCertificates keeps those of all nodes in one Secret, because the pods of
// a StatefulSet cannot mount different ones. A node reloads its files when they change.
func (p *pass) ensureCertificates(ctx context.Context, count int) error {
	c := p.cluster
	secret, err := p.openSecret(ctx, objects.CertificatesSecretName(c), "nodes of "+c.Name)
	if err != nil {
		return err
	}
	files := map[string][]byte{}
	p.uncertified = map[int]error{}
	var authorities [][]byte
	for i := range count {
		name := objects.PodName(c, i)
		present := authority.Files{
			authority.Certificate: secret.Data[name+".crt"], authority.Key: secret.Data[name+".key"], authority.Trusted: secret.Data[authority.Trusted],
		}
		fresh, err := p.obtainCertificate(ctx, name, present)
		if err != nil && len(present[authority.Key]) == 0 {
			p.uncertified[i] = condition(noteOf(err))
			continue
		}
		if err != nil {
			fresh, err = present, because(notRenewed, "%v", err)
		}
		p.warnings = errors.Join(p.warnings, err, checkExpiry(name, fresh))
		files[name+".crt"], files[name+".key"] = fresh[authority.Certificate], fresh[authority.Key]
		authorities = append(authorities, fresh[authority.Trusted])
	}
	for i := count; c.Spec.TLS.IssuerRef != nil && secret.Data[objects.PodName(c, i)+".crt"] != nil; i++ {
		if err := p.kube.DeleteOwned(ctx, kube.Certificates, objects.CertificateName(objects.PodName(c, i)), c); err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return nil
	}
	p.trusted = authority.Bundle(authorities...)
	files[authority.Trusted] = p.trusted
	secret.OwnerReferences = objects.OwnedBy(kube.Clusters, c)
	return p.storeSecret(ctx, secret, files)
}

// checkExpiry complains after nine tenths of a certificate's life. It is due after two thirds.
// It complains as early if the CA expires, for which cert-manager renews nothing.
func checkExpiry(node string, files authority.Files) error {
	pair, err := tls.X509KeyPair(files[authority.Certificate], files[authority.Key])
	if err != nil {
		return err
	}
	soon := time.Now().Add(pair.Leaf.NotAfter.Sub(pair.Leaf.NotBefore) / 10)
	if !pair.Leaf.NotAfter.After(soon) {
		return because(notRenewed, "the certificate of %s expires at %s; see `kubectl describe certificate %s`",
			node, pair.Leaf.NotAfter.Format(time.RFC3339), objects.CertificateName(node))
	}
	if end := authority.TrustEnd(pair.Leaf, files); !end.IsZero() && end.Before(soon) {
		return because(notRenewed, "the CA of %s expires at %s; renew the CA, and have the certificate issued again",
			node, end.Format(time.RFC3339))
	}
	return nil
}

func (p *pass) obtainCertificate(ctx context.Context, node string, present authority.Files) (authority.Files, error) {
	c := p.cluster
	if c.Spec.TLS.IssuerRef == nil {
		return p.signer.NodeFiles(node, objects.NodeHosts(c, node), objects.CertificateLifetime, present, time.Now())
	}
	name := objects.CertificateName(node)
	issued, err := kube.Find[corev1.Secret](ctx, p.kube, kube.Secrets, name)
	if err != nil {
		return nil, err
	}
	if issued != nil && issued.Annotations[issuedForAnnotation] != name {
		return nil, because(secretNotOwned, "cert-manager would overwrite the Secret %s, which it did not write; delete or rename it", name)
	}
	if err := p.kube.Apply(ctx, kube.Certificates, objects.Certificate(c, node)); kube.IsUnavailable(err) {
		return nil, fmt.Errorf("spec.tls.issuerRef needs cert-manager, and the rights of deploy/operator.yaml: %w", err)
	} else if err != nil {
		return nil, err
	}
	if issued == nil || len(issued.Data[authority.Certificate]) == 0 {
		return nil, p.describeWait(ctx, name)
	}
	if err := authority.CheckNode(node, issued.Data); err != nil {
		return nil, fmt.Errorf("spec.tls.issuerRef: in the Secret %s, %w", name, err)
	}
	return issued.Data, nil
}

func (p *pass) describeWait(ctx context.Context, name string) error {
	type certificate struct {
		Status struct{ Conditions []metav1.Condition }
	}
	found, _ := kube.Find[certificate](ctx, p.kube, kube.Certificates, name)
	ready := meta.FindStatusCondition(cmp.Or(found, &certificate{}).Status.Conditions, "Ready")
	return because(waitingForCertificates, "cert-manager has not issued the Certificate %s: %s", name,
		cmp.Or(ready, &metav1.Condition{Message: "it has no status; check that cert-manager runs"}).Message)
}

// checkCertified says why a StatefulSet of that size would get a new pod that cannot start.
func (p *pass) checkCertified(size int) error {
	for _, i := range slices.Sorted(maps.Keys(p.uncertified)) {
		if i < size && (p.set == nil || i >= int(*p.set.Spec.Replicas)) {
			return p.uncertified[i]
		}
	}
	return nil
}

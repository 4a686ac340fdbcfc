package controller

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
)

// purposeAnnotation marks the Secrets that the operator may overwrite. An owner
// reference cannot, since a Secret may have to outlive its resource.
const purposeAnnotation = "kvstore.io/written-for"

const secretNotOwned = "SecretNotOwned"

// openSecret returns the Secret that was written for `purpose`, or a new one that is not stored yet.
func (p *pass) openSecret(ctx context.Context, name, purpose string) (*corev1.Secret, error) {
	secret, err := kube.Find[corev1.Secret](ctx, p.kube, kube.Secrets, name)
	switch {
	case err != nil:
		return nil, err
	case secret == nil:
		secret = objects.NewSecret(name, nil)
		secret.Annotations = map[string]string{purposeAnnotation: purpose}
	case secret.Annotations[purposeAnnotation] != purpose:
		return nil, because(secretNotOwned, "the Secret %s exists, and was not written for the %s; use another name, or delete it",
			name, purpose)
	}
	return secret, nil
}

// storeSecret writes a Secret from openSecret, if that changes it.
func (p *pass) storeSecret(ctx context.Context, secret *corev1.Secret, data map[string][]byte) error {
	isSame := maps.EqualFunc(secret.Data, data, slices.Equal)
	secret.Data = data
	switch {
	case secret.ResourceVersion == "":
		return p.kube.Create(ctx, kube.Secrets, secret)
	case isSame:
		return nil
	}
	return p.kube.Update(ctx, kube.Secrets, secret)
}

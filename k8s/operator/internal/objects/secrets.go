package objects

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/authority"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
)

// The keys within Secrets.
const (
	PasswordKey = "password"
	RecoveryKey = "key"
	UserKey     = "username"
	TokenKey    = "key" // an API key, or the secret of a webhook
)

// AdminSecretName names the Secret with the first password.
func AdminSecretName(c *api.Cluster) string {
	return cmp.Or(c.Spec.Auth.ExistingSecret, c.Name+"-admin")
}

// AuthoritySecretName names the Secret with the authority.
func AuthoritySecretName(c *api.Cluster) string {
	return cmp.Or(c.Spec.TLS.ExistingSecret, c.Name+"-ca")
}

// NewSecret returns a Secret without an owner, so that it lasts as long as the data.
func NewSecret(name string, data map[string][]byte) *corev1.Secret {
	labels := map[string]string{nameLabel: "kvstore", kube.ManagerLabel: kube.Manager}
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}, Data: data}
}

// SecretMaker draws the content of a new Secret.
type SecretMaker func(name string) (*corev1.Secret, error)

// AdminSecret draws a password.
func AdminSecret(name string) (*corev1.Secret, error) {
	return NewSecret(name, map[string][]byte{PasswordKey: []byte(rand.Text())}), nil
}

// AuthoritySecret makes an authority.
func AuthoritySecret(name string) (*corev1.Secret, error) {
	files, err := authority.New(time.Now())
	return NewSecret(name, files), err
}

// RecoverySecret draws the recovery key of a backup repository.
func RecoverySecret(name string) (*corev1.Secret, error) {
	key := make([]byte, 32)
	_, err := rand.Read(key)
	return NewSecret(name, map[string][]byte{RecoveryKey: hex.AppendEncode(nil, key)}), err
}

package controller

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	corev1 "k8s.io/api/core/v1"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
	"kvstore.example/kvstore/k8s/operator/internal/authority"
	"kvstore.example/kvstore/k8s/operator/internal/kube"
	"kvstore.example/kvstore/k8s/operator/internal/objects"
)

type user struct {
	*task
	spec api.UserSpec
}

func newUser(t *task, spec api.UserSpec) driver { return user{t, spec} }

func (u user) find(ctx context.Context) (admin.Object, error) {
	switch {
	case u.signer == nil:
		return nil, because("Refused", "the cluster %s has no logins, since its spec.auth.enabled is false", u.Cluster)
	case u.Name == operatorUser:
		return nil, because("Refused", "the operator logs in as %s, so no resource may manage that user; use another name", u.Name)
	}
	return u.node.FindUser(ctx, u.Name)
}

func (u user) open(ctx context.Context) (*corev1.Secret, error) {
	return u.openSecret(ctx, cmp.Or(u.spec.SecretName, u.resource.GetName()+"-login"), "user "+u.Name+" of "+u.Cluster)
}

// ensureSecret returns the password. The Secret has it before the cluster does, so a crash cannot lose it.
func (u user) ensureSecret(ctx context.Context) (string, error) {
	secret, err := u.open(ctx)
	if err != nil {
		return "", err
	}
	password := cmp.Or(string(secret.Data[objects.PasswordKey]), rand.Text())
	if strings.ContainsAny(password, "\r\n\ufeff") || !utf8.ValidString(password) {
		return "", because("BadSecret", "the password in the Secret %s has a line break or a byte order mark, or is not UTF-8; correct it",
			secret.Name)
	}
	return password, u.storeSecret(ctx, secret, map[string][]byte{
		objects.UserKey: []byte(u.Name), objects.PasswordKey: []byte(password), authority.Trusted: u.trusted,
		"host": []byte(objects.ServiceHost(u.cluster)),
	})
}

func (u user) roles() []api.Role {
	roles := []api.Role{}
	for _, role := range u.spec.Roles {
		role.Keyspace = cmp.Or(role.Keyspace, "*")
		roles = append(roles, role)
	}
	return roles
}

func (u user) create(ctx context.Context) error {
	password, err := u.ensureSecret(ctx)
	if err != nil {
		return condition(noteOf(err))
	}
	body := admin.Object{"name": u.Name, "password": password, "roles": u.roles(), "disabled": u.spec.Disabled}
	return u.change(ctx, "Create", http.MethodPost, "/v1/security/users", body)
}

func (u user) remove(ctx context.Context) error {
	if err := u.task.remove(ctx); err != nil {
		return err
	}
	secret, err := u.open(ctx)
	if err == nil && secret.ResourceVersion != "" && secret.DeletionTimestamp == nil {
		return u.kube.Delete(ctx, kube.Secrets, secret)
	}
	if noteOf(err).Reason == secretNotOwned {
		return nil
	}
	return err
}

// update takes rights away even if the Secret or a new role is refused.
func (u user) update(ctx context.Context, shown admin.Object) error {
	missing, extra := u.roles(), []any{}
	held, _ := shown["roles"].([]any)
	for _, each := range held {
		fields, _ := each.(map[string]any)
		item := admin.Object(fields)
		role := api.Role{Role: item.Text("role"), Keyspace: item.Text("keyspace"), Prefix: item.Text("prefix")}
		if item["prefix_base64"] == nil && slices.Contains(missing, role) {
			missing = slices.DeleteFunc(missing, func(other api.Role) bool { return other == role })
		} else {
			extra = append(extra, each)
		}
	}
	changes := admin.Object{"disabled": u.spec.Disabled}.Unlike(shown)
	var badSecret error
	if changes["disabled"] == false {
		// The Secret may have got a new password while the user was disabled, and the old one must not work again.
		if changes["password"], badSecret = u.ensureSecret(ctx); badSecret != nil {
			clear(changes)
		}
	}
	if len(extra) > 0 {
		changes["revoke"] = extra
	}
	if len(changes)+len(missing) > 0 {
		// One request replaces a role without a gap.
		err := u.change(ctx, "Update", http.MethodPatch, u.path, changes.With(admin.Object{"grant": missing}))
		if err != nil && len(changes) > 0 && len(missing) > 0 {
			return errors.Join(err, u.change(ctx, "Update", http.MethodPatch, u.path, changes))
		}
		if err != nil {
			return err
		}
	}
	if badSecret != nil {
		return badSecret
	}
	return u.updatePassword(ctx, shown)
}

// updatePassword tries a login, because the server shows no password.
func (u user) updatePassword(ctx context.Context, shown admin.Object) error {
	password, err := u.ensureSecret(ctx)
	if err != nil || u.spec.Disabled {
		return err
	}
	if len(admin.Object{"passwords": int64(1), "nopass": false}.Unlike(shown)) == 0 {
		anonymous := admin.Client{HTTP: u.anonymous, URL: u.node.URL}
		if isAccepted, err := anonymous.AcceptsPassword(ctx, u.Name, password); isAccepted || err != nil {
			return err
		}
	}
	return u.change(ctx, "SetPassword", http.MethodPatch, u.path, admin.Object{"password": password})
}

package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// Object holds the members of a request or a response. In a request, the
// values are strings, bools, int64s, Spans and Sizes.
type Object map[string]any

// Span is a duration such as "1d12h".
type Span string

// Size is a number of bytes that the server takes as text, and returns as a number.
type Size int64

// MarshalJSON implements json.Marshaler.
func (s Size) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `"%d"`, s), nil }

// Text returns a member that is a string, or else "".
func (o Object) Text(name string) string {
	text, _ := o[name].(string)
	return text
}

// With returns the members of both. Those of `other` win.
func (o Object) With(other Object) Object {
	both := Object{}
	maps.Copy(both, o)
	maps.Copy(both, other)
	return both
}

// Given returns the members that are not zero, false or empty.
func (o Object) Given() Object { return o.Unlike(nil) }

// Unlike returns the members whose meaning differs in a response. A member that is missing there counts as zero.
func (o Object) Unlike(shown Object) Object {
	unlike := maps.Clone(o)
	maps.DeleteFunc(unlike, func(name string, wanted any) bool {
		number, _ := shown[name].(float64)
		switch wanted := wanted.(type) {
		case Span:
			return (wanted == "") == (shown[name] == nil) && spanOf(string(wanted)) == spanOf(shown.Text(name))
		case Size:
			return float64(wanted) == number
		case int64:
			return float64(wanted) == number
		case bool:
			return wanted == (shown[name] == true)
		}
		return wanted == shown.Text(name)
	})
	return unlike
}

// Names returns the names of the members, sorted.
func (o Object) Names() []string { return slices.Sorted(maps.Keys(o)) }

// HasStatus says whether a node has responded with that HTTP status.
func HasStatus(err error, status int) bool {
	var problem *Problem
	return errors.As(err, &problem) && problem.Status == status
}

// HadNoEffect says whether a node has refused a request, and certainly changed nothing.
func HadNoEffect(err error) bool {
	var problem *Problem
	return errors.As(err, &problem) && problem.Effect == "none"
}

// Find returns nil if there is no such object.
func (c Client) Find(ctx context.Context, path string) (Object, error) {
	object, err := get[Object](ctx, c, path)
	if HasStatus(err, http.StatusNotFound) {
		return nil, nil
	}
	return object, err
}

// FindUser returns nil if there is no such user.
func (c Client) FindUser(ctx context.Context, name string) (Object, error) {
	list, err := get[struct{ Users []Object }](ctx, c, "/v1/security/users")
	if i := slices.IndexFunc(list.Users, func(user Object) bool { return user.Text("name") == name }); i >= 0 {
		return list.Users[i], err
	}
	return nil, err
}

// AcceptsPassword tries a login. The client must not have a certificate.
func (c Client) AcceptsPassword(ctx context.Context, user, password string) (bool, error) {
	c.user, c.password = user, password
	caller, err := get[Object](ctx, c, "/v1/security/whoami")
	if HasStatus(err, http.StatusUnauthorized) {
		return false, nil
	}
	return caller.Text("user") == user, err
}

// Table is a table as the server shows it.
type Table struct {
	Name, Prefix string
	BinaryPrefix []byte `json:"prefix_base64"`
	Schema       json.RawMessage
	Indexes      []Index
}

// Index is an index as the server shows it.
type Index struct {
	Name, State string
	Fields      []string
}

// Tables returns those of a keyspace by their names. `query` names it. Prefix is set for binary prefixes too.
func (c Client) Tables(ctx context.Context, query string) (map[string]*Table, error) {
	list, err := get[struct{ Tables []Table }](ctx, c, "/v1/tables"+query+"&states=true")
	tables := map[string]*Table{}
	for _, table := range list.Tables {
		table.Prefix += string(table.BinaryPrefix)
		tables[table.Name] = &table
	}
	return tables, err
}

// Disk is the file system of a node's data, in bytes. The size is 0 while it is unknown.
type Disk struct{ Size, Free int64 }

// Disk reads the node's metrics, because every release has those.
func (c Client) Disk(ctx context.Context) (Disk, error) {
	var metrics []byte
	err := c.call(ctx, http.MethodGet, "/metrics", nil, &metrics)
	gauge := func(name string) int64 {
		_, rest, _ := strings.Cut(string(metrics), "\n"+name+" ")
		text, _, _ := strings.Cut(rest, "\n")
		value, wrong := strconv.ParseFloat(text, 64)
		if err == nil && wrong != nil {
			err = fmt.Errorf("the metrics lack %s", name)
		}
		return int64(value)
	}
	disk := Disk{Size: gauge("kvstore_disk_size_bytes"), Free: gauge("kvstore_disk_free_bytes")}
	return disk, err
}

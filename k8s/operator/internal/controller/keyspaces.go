package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/utils/ptr"

	"kvstore.example/kvstore/k8s/operator/internal/admin"
	"kvstore.example/kvstore/k8s/operator/internal/api"
)

// keyspaceDefaults are the values that the server omits from a response.
// They are never sent without need, since an older server refuses the member.
var keyspaceDefaults = admin.Object{"split": "off", "compression": "default", "eviction": "noeviction"}

const tablePrefixBytesMax = 1024

type keyspace struct {
	*task
	spec api.KeyspaceSpec
}

func newKeyspace(t *task, spec api.KeyspaceSpec) driver { return keyspace{t, spec} }

func bytesOf(size *resource.Quantity) int64 { return cmp.Or(size, &resource.Quantity{}).Value() }

func (k keyspace) fixed() admin.Object {
	return admin.Object{"replication": k.spec.Replication, "engine": k.spec.Engine}.Given()
}

func (k keyspace) settings() admin.Object {
	s := k.spec
	split, _ := s.Split.(string)
	return keyspaceDefaults.With(admin.Object{"max_memory_bytes": bytesOf(s.MaxMemory), "etcd": s.Etcd}).With(admin.Object{
		"split": split, "compression": s.Compression, "eviction": s.Eviction, "replication_factor": s.ReplicationFactor,
		"history": admin.Span(s.History), "r": s.ReadQuorum, "w": s.WriteQuorum, "grace": admin.Span(s.Grace),
	}.Given())
}

func (k keyspace) create(ctx context.Context) error {
	body := k.settings().Unlike(keyspaceDefaults).With(k.fixed()).With(admin.Object{"name": k.Name})
	return k.change(ctx, "Create", http.MethodPost, "/v1/keyspaces", body)
}

func (k keyspace) update(ctx context.Context, shown admin.Object) error {
	if err := k.checkFixed(k.fixed(), shown); err != nil {
		return err
	}
	var err error
	if changes := k.settings().Unlike(keyspaceDefaults.With(shown)); len(changes) > 0 {
		err = k.change(ctx, "Update", http.MethodPatch, k.path, changes)
	}
	return cmp.Or(err, k.updateTables(ctx))
}

func (k keyspace) query() string { return "?keyspace=" + url.QueryEscape(k.Name) }

func (k keyspace) changeTable(ctx context.Context, step, method, path string, body admin.Object) error {
	return k.change(ctx, step, method, "/v1/tables/"+path+k.query(), body)
}

// updateTables leaves alone the tables that the spec has never listed.
func (k keyspace) updateTables(ctx context.Context) error {
	if len(k.spec.Tables)+len(k.status.Tables) == 0 {
		return nil
	}
	shown, err := k.node.Tables(ctx, k.query())
	if err != nil {
		return err
	}
	for _, name := range slices.Clone(k.status.Tables) {
		if slices.ContainsFunc(k.spec.Tables, func(table api.Table) bool { return table.Name == name }) {
			continue
		}
		if shown[name] != nil {
			if err := k.changeTable(ctx, "DropTable", http.MethodDelete, name, nil); err != nil {
				return err
			}
		}
		k.status.Tables = slices.DeleteFunc(k.status.Tables, func(other string) bool { return other == name })
	}
	var failures, building error
	for _, table := range k.spec.Tables {
		if err := k.updateTable(ctx, table, shown[table.Name]); noteOf(err).Reason == "Building" {
			building = err
		} else if err != nil {
			failures = errors.Join(failures, fmt.Errorf("table %s: %w", table.Name, err))
		}
	}
	return cmp.Or(failures, building)
}

func (k keyspace) updateTable(ctx context.Context, table api.Table, shown *admin.Table) error {
	wasOwner := slices.Contains(k.status.Tables, table.Name)
	if !wasOwner {
		if shown != nil && !k.Adopt {
			return because("NotOwned", "it exists, and this resource did not create it; set spec.adopt to true to take it over")
		}
		k.status.Tables = append(k.status.Tables, table.Name)
		if err := k.save(ctx); err != nil {
			return err
		}
	}
	prefix := ptr.Deref(table.Prefix, table.Name+":")
	if shown != nil && shown.Prefix != prefix {
		if err := k.prepareMove(ctx, table, prefix, shown); err != nil {
			return err
		}
		if err := k.changeTable(ctx, "DropTable", http.MethodDelete, table.Name, nil); err != nil {
			return err
		}
		shown = nil
	}
	if shown == nil {
		body := admin.Object{"prefix": prefix, "all": prefix == ""}.Given()
		if table.Schema != nil {
			body["schema"] = table.Schema
		}
		if err := k.changeTable(ctx, "CreateTable", http.MethodPut, table.Name, body); err != nil {
			if admin.HadNoEffect(err) && (!wasOwner || k.lacksTable(ctx, table.Name)) {
				k.status.Tables = slices.DeleteFunc(k.status.Tables, func(name string) bool { return name == table.Name })
			}
			return err
		}
		shown = &admin.Table{Schema: table.Schema}
	}
	if err := k.updateSchema(ctx, table, shown.Schema); err != nil {
		return err
	}
	return k.updateIndexes(ctx, table, shown.Indexes)
}

func (k keyspace) lacksTable(ctx context.Context, name string) bool {
	shown, err := k.node.Tables(ctx, k.query())
	return shown[name] == nil && err == nil
}

// prepareMove fails if the server would refuse to create the table again with that prefix.
// The table gets its new schema beforehand, because only the server can judge one.
func (k keyspace) prepareMove(ctx context.Context, table api.Table, prefix string, shown *admin.Table) error {
	if len(prefix) > tablePrefixBytesMax {
		return fmt.Errorf("a prefix has at most %d bytes; shorten it", tablePrefixBytesMax)
	}
	tables, err := k.node.Tables(ctx, k.query())
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		if other := tables[name].Prefix; name != table.Name && (strings.HasPrefix(other, prefix) || strings.HasPrefix(prefix, other)) {
			return fmt.Errorf("the prefix %q overlaps that of the table %s; choose another, or change or remove that table first", prefix, name)
		}
	}
	table.SkipCheck = true
	return k.updateSchema(ctx, table, shown.Schema)
}

func (k keyspace) updateSchema(ctx context.Context, table api.Table, shown json.RawMessage) error {
	var wanted, present any // They stay nil without a schema.
	_, _ = json.Unmarshal(table.Schema, &wanted), json.Unmarshal(shown, &present)
	if reflect.DeepEqual(wanted, present) {
		return nil
	}
	body := admin.Object{"no_schema": true}
	if wanted != nil {
		body = admin.Object{"schema": table.Schema, "no_check": table.SkipCheck}
	}
	err := k.changeTable(ctx, "ChangeSchema", http.MethodPatch, table.Name, body)
	if admin.HasStatus(err, http.StatusPreconditionFailed) || admin.HasStatus(err, http.StatusRequestEntityTooLarge) {
		return fmt.Errorf("%w; to change the schema all the same, set the table's skipCheck to true", err)
	}
	return err
}

// isWanted lets the server compare fields whose text differs, since it shows `value.total` as `total`.
// That also keeps an index whose new fields are invalid.
func (k keyspace) isWanted(ctx context.Context, table api.Table, shown admin.Index) (bool, error) {
	i := slices.IndexFunc(table.Indexes, func(index api.Index) bool { return index.Name == shown.Name })
	if i < 0 || slices.Equal(table.Indexes[i].Fields, shown.Fields) {
		return i >= 0, nil
	}
	path := "/v1/tables/" + table.Name + "/indexes/" + shown.Name + k.query()
	_, err := k.node.Send(ctx, http.MethodPut, path, admin.Object{"fields": table.Indexes[i].Fields})
	if admin.HasStatus(err, http.StatusConflict) {
		return false, nil
	}
	return true, err
}

func (k keyspace) updateIndexes(ctx context.Context, table api.Table, shown []admin.Index) (building error) {
	states := map[string]string{}
	for _, index := range shown {
		isWanted, err := k.isWanted(ctx, table, index)
		if err != nil {
			return fmt.Errorf("index %s: %w", index.Name, err)
		}
		if isWanted {
			states[index.Name] = index.State
		} else if err := k.changeTable(ctx, "DropIndex", http.MethodDelete, table.Name+"/indexes/"+url.PathEscape(index.Name), nil); err != nil {
			return err
		}
	}
	for _, index := range table.Indexes {
		state, exists := states[index.Name]
		if !exists {
			path := table.Name + "/indexes/" + index.Name
			if err := k.changeTable(ctx, "CreateIndex", http.MethodPut, path, admin.Object{"fields": index.Fields}); err != nil {
				return fmt.Errorf("index %s: %w", index.Name, err)
			}
			k.isBusy = true
		}
		if state != "ready" {
			building = because("Building", "the index %s of the table %s is not complete; queries scan meanwhile", index.Name, table.Name)
		}
	}
	return building
}

package objects

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"kvstore.example/kvstore/k8s/operator/internal/api"
)

var listeners = []struct {
	protocol   string
	port       int
	isRequired bool // by probes or other nodes
}{{"http", HTTPPort, true}, {"grpc", grpcPort, false}, {"resp", redisPort, false}, {"peer", peerPort, true}}

// flatten returns nested settings under their dotted names, with lists joined by commas.
func flatten(prefix string, config map[string]any) map[string]string {
	flat := map[string]string{}
	for key, value := range config {
		switch value := value.(type) {
		case nil:
		case map[string]any:
			maps.Copy(flat, flatten(prefix+key+".", value))
		case []any:
			var items []string
			for _, item := range value {
				items = append(items, fmt.Sprint(item))
			}
			flat[prefix+key] = strings.Join(items, ",")
		default:
			flat[prefix+key] = fmt.Sprint(value)
		}
	}
	return flat
}

// fixedSettings returns what the pod's flags and variables override in the file.
// The file may repeat the value; "" permits none.
func fixedSettings(c *api.Cluster) map[string]string {
	fixed := map[string]string{
		"id": "", "data_dir": "", "advertise": "", "join": "", "peers": "", "initial_cluster": "",
		"insecure": fmt.Sprint(!c.Spec.Auth.Enabled), "rejoin": "true", "shutdown_delay": "5s", "security.bootstrap": "public",
	}
	if c.Spec.Auth.Enabled {
		maps.Copy(fixed, map[string]string{
			"security.bootstrap": "always", "tls.cert": "", "tls.key": "", "tls.ca": "", "tls.peers": "required",
		})
		if c.Spec.TLS.IssuerRef != nil {
			fixed["tls.client_ca"] = ""
		}
		if c.Spec.TLS.PlainClients {
			fixed["security.plain_clients"] = "allow"
		}
	}
	if c.Spec.Zone.Enabled && c.Spec.Zone.TopologyKey != corev1.LabelHostname {
		fixed["zone"] = ""
	}
	if c.Spec.Sentinel.Enabled {
		fixed["sentinel.addr"] = ""
	}
	return fixed
}

// CheckConfig refuses settings that would have no effect, or would make the pods unreachable.
func CheckConfig(c *api.Cluster) error {
	config, fixed := flatten("", c.Spec.Config), fixedSettings(c)
	for _, name := range slices.Sorted(maps.Keys(fixed)) {
		if value, isSet := config[name]; isSet && value != fixed[name] {
			return fmt.Errorf("spec.config.%s is set by the operator; remove it", name)
		}
	}
	for _, name := range []string{"sentinel.addr", "sentinel.name", "advertise_sentinel"} {
		if _, isSet := config[name]; isSet && !c.Spec.Sentinel.Enabled {
			return fmt.Errorf("spec.config.%s needs spec.sentinel.enabled", name)
		}
	}
	for _, each := range listeners {
		name := each.protocol + ".addr"
		host, hasPort := strings.CutSuffix(config[name], fmt.Sprint(":", each.port))
		isEveryInterface := slices.Contains([]string{"", "0.0.0.0", "[::]"}, host)
		switch {
		case config[name] == "":
		case !hasPort:
			return fmt.Errorf("spec.config.%s must keep the port %d, which the Services use", name, each.port)
		case each.isRequired && !isEveryInterface:
			return fmt.Errorf("spec.config.%s must be 0.0.0.0:%d or [::]:%[2]d, so that probes and other nodes reach the pod",
				name, each.port)
		case each.port == redisPort && c.Spec.Sentinel.Enabled && !isEveryInterface:
			return fmt.Errorf("spec.config.%s must be 0.0.0.0:%d or [::]:%[2]d, so that Sentinel clients reach the pod", name, each.port)
		}
	}
	return nil
}

// A service mesh's sidecar connects over loopback, where the server checks the Host header.
func allowedHosts(c *api.Cluster, own string) string {
	var hosts []string
	for _, name := range []string{c.Name, c.Name + "-nodes", "$(POD_NAME)." + c.Name + "-nodes"} {
		full := name + ".$(POD_NAMESPACE)"
		hosts = append(hosts, name, full, full+".svc", full+".svc.cluster.local")
	}
	for _, name := range c.Spec.TLS.ExtraHosts {
		// The setting accepts no wildcards, and IPv6 addresses need no entry.
		if !strings.ContainsAny(name, "*:") {
			hosts = append(hosts, name)
		}
	}
	if own != "" {
		hosts = append(hosts, own)
	}
	return strings.Join(hosts, ",")
}

// networkVariables returns the hosts that a mesh needs, and the listen addresses that replace the image's.
func networkVariables(c *api.Cluster) (variables []corev1.EnvVar) {
	config := flatten("", c.Spec.Config)
	if c.Spec.Mesh != "" {
		variables = []corev1.EnvVar{{Name: "KVSTORE_HTTP_ALLOWED_HOSTS", Value: allowedHosts(c, config["http.allowed_hosts"])}}
	}
	for _, each := range listeners {
		if address := config[each.protocol+".addr"]; address != "" {
			variables = append(variables, corev1.EnvVar{Name: "KVSTORE_" + strings.ToUpper(each.protocol) + "_ADDR", Value: address})
		}
	}
	return variables
}

# Envoy in front of three kvstore nodes. See docs/operate/deploy.md.
# Replace the addresses, then run: envoy -c envoy.yaml
# Start the nodes with: --trusted-proxies ADDRESS --proxy-protocol --shutdown-delay 3s --resp-close-isolated 5s
# CLIENT LIST, which getWorkers of Bull and BullMQ uses, shows the clients of one node only.

static_resources:
  listeners:
    # HTTP/1.1, HTTP/2, WebSocket and gRPC.
    - name: api
      address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: api
                use_remote_address: true
                # The nodes believe X-Forwarded-Client-Cert and X-Forwarded-For, so a client must not
                # be able to set them.
                forward_client_cert_details: SANITIZE
                stream_idle_timeout: 3600s
                upgrade_configs: [{upgrade_type: websocket}]
                route_config:
                  request_headers_to_add:
                    - header: {key: x-forwarded-for, value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"}
                      append_action: OVERWRITE_IF_EXISTS_OR_ADD
                  virtual_hosts:
                    - name: kvstore
                      domains: ["*"]
                      # Only requests that no node has read are retried, so no write is applied twice.
                      retry_policy: {retry_on: "connect-failure,refused-stream", num_retries: 3}
                      # The default timeout of a route would end each watch after 15 s.
                      routes:
                        - match: {prefix: /, grpc: {}}
                          route: {cluster: grpc, timeout: 0s}
                        - match: {prefix: /}
                          route: {cluster: http, timeout: 0s}
                http_filters:
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router

    - name: redis
      address: {socket_address: {address: 0.0.0.0, port_value: 6379}}
      filter_chains:
        - filters:
            - name: envoy.filters.network.tcp_proxy
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy
                stat_prefix: redis
                cluster: redis
                max_connect_attempts: 3

  clusters:
    # WebSocket needs HTTP/1.1 to the nodes.
    - name: http
      connect_timeout: 2s
      health_checks: &readyz
        - http_health_check: {path: /readyz}
          interval: 0.5s
          no_traffic_interval: 0.5s
          timeout: 2s
          unhealthy_threshold: 1
          healthy_threshold: 2
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          # A node closes an idle connection after 75 s.
          common_http_protocol_options: {idle_timeout: 60s}
          explicit_http_config: {http_protocol_options: {}}
      load_assignment:
        cluster_name: http
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 10.0.0.1, port_value: 8080}}}
              - endpoint: {address: {socket_address: {address: 10.0.0.2, port_value: 8080}}}
              - endpoint: {address: {socket_address: {address: 10.0.0.3, port_value: 8080}}}

    # The gRPC port answers /readyz too.
    - name: grpc
      connect_timeout: 2s
      health_checks: *readyz
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: {http2_protocol_options: {}}
      load_assignment:
        cluster_name: grpc
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 10.0.0.1, port_value: 9090}}}
              - endpoint: {address: {socket_address: {address: 10.0.0.2, port_value: 9090}}}
              - endpoint: {address: {socket_address: {address: 10.0.0.3, port_value: 9090}}}

    - name: redis
      connect_timeout: 2s
      health_checks: *readyz
      transport_socket:
        name: envoy.transport_sockets.upstream_proxy_protocol
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.proxy_protocol.v3.ProxyProtocolUpstreamTransport
          config: {version: V2}
          transport_socket:
            name: envoy.transport_sockets.raw_buffer
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.transport_sockets.raw_buffer.v3.RawBuffer
      load_assignment:
        cluster_name: redis
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address: {socket_address: {address: 10.0.0.1, port_value: 6379}}
                  health_check_config: {address: {socket_address: {address: 10.0.0.1, port_value: 8080}}}
              - endpoint:
                  address: {socket_address: {address: 10.0.0.2, port_value: 6379}}
                  health_check_config: {address: {socket_address: {address: 10.0.0.2, port_value: 8080}}}
              - endpoint:
                  address: {socket_address: {address: 10.0.0.3, port_value: 6379}}
                  health_check_config: {address: {socket_address: {address: 10.0.0.3, port_value: 8080}}}

"""A request for each route of queries. `test` is the case of test_http_api.py, which checks the responses."""

# mypy: allow-untyped-calls
from typing import Any


def serve_query_operations(test: Any) -> None:
    def call(method: str, target: str, body: Any = None, status: int = 200) -> Any:
        return test.call(method, f"{target}{'&' if '?' in target else '?'}keyspace={test.space}", body, status=status)

    table, index = "/v1/tables/orders", "/v1/tables/orders/indexes/by_total"
    schema = {"type": "object", "required": ["total"]}
    test.put("order:1", '{"total": 120}', ttl_seconds=600)
    test.put(b"order:\xff", "no JSON")
    call("PUT", "/v1/elements/order:2", {"type": "hash", "items": [{"name": "total", "value": "1"}]})
    body: Any
    for method, target, body, status in (
        ("PUT", table, {"prefix": "order:"}, 200), ("GET", table + "/infer", None, 200),
        ("POST", table + "/infer", {}, 200),
        ("POST", table + "/check", {"schema": schema}, 200), ("PATCH", table, {"schema": schema}, 412),
        ("PATCH", table, {"schema": schema, "no_check": True}, 200),
        ("PUT", index, {"fields": ["total"]}, 200), ("GET", index, None, 200),
        ("GET", table, None, 200), ("GET", "/v1/tables?states=true", None, 200),
        ("POST", "/v1/query", {"sql": "select * from orders", "page_size": 2}, 200),
        ("POST", "/v1/query", {"table": "orders", "where": {"field": "total", "eq": 1}, "explain": True}, 200),
        ("GET", "/v1/report?prefix=order:", None, 200), ("GET", "/v1/splits?table=orders", None, 200),
    ):  # fmt: skip
        with test.subTest(f"{method} {target} {status}"):
            call(method, target, body, status)
    pin = call("POST", "/v1/pins", {"table": "orders", "hold": "1m"}).json()
    test.call("GET", "/v1/pins")
    test.call("DELETE", f"/v1/pins/{pin['id']}", status=204)
    call("DELETE", index, status=204)
    call("DELETE", table, status=204)

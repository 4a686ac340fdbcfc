"""Web pages of other origins can neither write to a node nor read it; programs go on as before."""

import base64
import http.client
import unittest

from harness.server import Http, ServerTestCase

FOREIGN = {"Origin": "http://other.example.com", "Content-Type": "text/plain"}


class WebPages(ServerTestCase):
    def ask(self, server, method, target, body=None, headers=None):
        client = Http(server.http_port)
        self.addCleanup(client.close)
        return client.request(method, target, body, headers)

    def test_a_page_of_another_origin_writes_nothing(self):
        server = self.started()
        self.assertEqual(self.ask(server, "PUT", "/v1/keys/a", {"value": "1"}).status, 201)
        for target, body in (("/Set", b'{"key":"a","value":"2"}'), ("/v1/batch/delete", b'{"keys":["a"]}')):
            refused = self.ask(server, "POST", target, body, FOREIGN)
            self.assertEqual(refused.status, 403, refused.data)
            self.assertIn("--http-allowed-hosts other.example.com", refused.json()["detail"])
            # Its own name was made to lead here: the page and the node are of one origin.
            port = server.http_port
            rebound = {"Host": f"other.example.com:{port}", "Origin": f"http://other.example.com:{port}"}
            self.assertEqual(self.ask(server, "POST", target, body, rebound).status, 403)
        for target in ("/v1/keys/a", "/v1/keys", "/Get?key=a", "/v1/status"):
            self.assertEqual(self.ask(server, "GET", target, headers={"Host": "other.example.com"}).status, 403)
        self.assertEqual(self.ask(server, "GET", "/v1/keys/a").json()["value"], "1")

    def test_a_page_of_another_port_cannot_use_the_browsers_login(self):
        server = self.started()
        password = self.ask(server, "POST", "/v1/security/enable").json()["password"]
        login = {"Authorization": "Basic " + base64.b64encode(f"admin:{password}".encode()).decode()}
        for port, status in ((server.http_port + 1, 403), (server.http_port, 200)):
            page = {"Origin": f"http://127.0.0.1:{port}", **login}
            answer = self.ask(server, "POST", "/v1/security/users", {"name": "eve", "password": False}, page)
            self.assertEqual(answer.status, status, answer.data)
            self.assertEqual(answer.headers["x-content-type-options"], "nosniff")

        connection = http.client.HTTPConnection("127.0.0.1", server.http_port, timeout=20)
        self.addCleanup(connection.close)
        connection.request("GET", "/v1/status", headers={"Authorization": "Bearer x", "Kvstore-Client": "console"})
        self.assertEqual(connection.getresponse().getheader("WWW-Authenticate"), 'Bearer realm="kvstore"')

    def test_programs_need_no_headers(self):
        server = self.started()
        connection = http.client.HTTPConnection("localhost", server.http_port, timeout=20)
        self.addCleanup(connection.close)
        form = {"Content-Type": "application/x-www-form-urlencoded"}  # as `curl -d` says
        for number, headers in enumerate(({}, form, {"Content-Type": "text/plain"})):
            connection.request("POST", "/Set", b'{"key":"k%d","value":"v"}' % number, headers)
            answer = connection.getresponse()
            self.assertEqual((answer.status, answer.read()), (200, b'{"message":"success"}'))

    def test_a_page_that_is_allowed_writes_and_reads(self):
        server = self.started("--http-allowed-hosts", "other.example.com")
        asked = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "content-type"}
        for method, body, headers, status in (
            ("OPTIONS", None, asked, 204), ("PUT", {"value": "1"}, {}, 201), ("GET", None, {}, 200),
        ):  # fmt: skip
            answer = self.ask(server, method, "/v1/keys/a", body, {"Origin": FOREIGN["Origin"], **headers})
            self.assertEqual(answer.status, status, answer.data)
            self.assertEqual(answer.headers["access-control-allow-origin"], FOREIGN["Origin"])
        self.assertEqual(self.ask(server, "GET", "/v1/keys/a", headers={"Host": "other.example.com"}).status, 200)


if __name__ == "__main__":
    unittest.main()

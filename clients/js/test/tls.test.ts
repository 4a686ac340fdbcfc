import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { KVStoreClient, UnsupportedError } from "../src/index.js";

/** A client of a server without methods on 127.0.0.1, whose certificate names `certified`. */
async function connect(t: TestContext, certified: string): Promise<KVStoreClient> {
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout - -subj /CN=node -addext";
  const pem = execFileSync("openssl", [...request.split(" "), `subjectAltName=IP:${certified}`], { stdio: "pipe" });
  const server = new grpc.Server();
  const credentials = grpc.ServerCredentials.createSsl(null, [{ private_key: pem, cert_chain: pem }]);
  const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", credentials);
  const client = new KVStoreClient(`127.0.0.1:${port}`, { tls: { ca: pem } });
  t.after(() => client.close().then(() => server.forceShutdown()));
  return client;
}

test("TLS reaches an IP address that the certificate names", async (t) => {
  const client = await connect(t, "127.0.0.1");

  await assert.rejects(client.snapshot({ timeoutMs: 30_000 }), UnsupportedError);
});

test("TLS refuses the certificate of another IP address", async (t) => {
  const client = await connect(t, "127.0.0.2");

  await assert.rejects(client.snapshot({ timeoutMs: 3000 }), /does not match certificate/);
});

// SPDX-License-Identifier: Apache-2.0
// The OpenID Connect provider of `oidc.py`: `node oidc_provider.js URL [KEY_STORE PASSWORD]`.
// Each line of the input is a JSON array `[command, argument…]`, and is answered by one line.
"use strict";

const crypto = require("node:crypto");
const fs = require("node:fs");
const readline = require("node:readline");
const { pathToFileURL } = require("node:url");

const [issuer, keyStore, passphrase] = process.argv.slice(2);
const CURVES = { ES256: "P-256", ES256K: "secp256k1", ES384: "P-384", ES512: "P-521" };
const encoded = (data) => Buffer.from(data).toString("base64url");

let Provider, serve, rsa;
let keys = []; // the first one signs
let grant = {}; // what the next token of the provider has
let fault = null;
const fetches = [];

function newKey(alg, reuse = false) {
  let pair;
  if (alg in CURVES) pair = crypto.generateKeyPairSync("ec", { namedCurve: CURVES[alg] });
  else if (alg === "EdDSA") pair = crypto.generateKeyPairSync("ed25519");
  else pair = rsa = (reuse && rsa) || crypto.generateKeyPairSync("rsa", { modulusLength: 2048 });
  return { ...pair, alg, kid: crypto.randomUUID() };
}

function restart() {
  const client = (name) => ({
    client_id: name, client_secret: "secret", grant_types: ["client_credentials"], response_types: [], redirect_uris: [],
    id_token_signed_response_alg: keys[0].alg,
  });
  const server = () => ({ scope: "", audience: grant.audience, accessTokenFormat: "jwt", jwt: { sign: { alg: keys[0].alg, kid: keys[0].kid } } });
  serve = new Provider(issuer, {
    clients: ["ann", "bob"].map(client),
    jwks: { keys: keys.map(({ privateKey, alg, kid }) => ({ ...privateKey.export({ format: "jwk" }), alg, kid, use: "sig" })) },
    features: {
      devInteractions: { enabled: false },
      clientCredentials: { enabled: true },
      resourceIndicators: { enabled: true, defaultResource: () => "urn:broker", getResourceServerInfo: server },
    },
    ttl: { ClientCredentials: () => grant.seconds },
    extraTokenClaims: (_, token) => ({ azp: token.clientId, ...grant.claims }),
  }).callback();
}

function signature(text, alg, key) {
  if (alg === "HS256") return crypto.createHmac("sha256", key.publicKey.export({ type: "spki", format: "pem" })).update(text).digest();
  const { RSA_PKCS1_PSS_PADDING: padding, RSA_PSS_SALTLEN_DIGEST: saltLength } = crypto.constants;
  const options = { key: key.privateKey, dsaEncoding: "ieee-p1363", ...(key.alg.startsWith("PS") && { padding, saltLength }) };
  return crypto.sign(key.alg === "EdDSA" ? null : `sha${key.alg.slice(2, 5)}`, Buffer.from(text), options);
}

const commands = {
  grant(next) { grant = next; },
  fail(next) { fault = next; },
  fetches: () => fetches.length,
  rotate(alg, keepOld) {
    keys = [newKey(alg), ...(keepOld ? keys : [])];
    restart();
  },
  // A key set with one key for each algorithm, which only `sign` uses.
  extend(algorithms) {
    keys.push(...algorithms.map((alg) => newKey(alg, true)));
    return JSON.stringify({ keys: keys.map(({ publicKey, alg, kid }) => ({ ...publicKey.export({ format: "jwk" }), alg, kid })) });
  },
  sign(header, payloads, foreign) {
    const own = keys.find((it) => it.alg === header.alg) ?? keys[0];
    const key = foreign ? newKey(own.alg) : own;
    const head = { alg: own.alg, kid: own.kid, ...header };
    return payloads.map((payload) => {
      const text = `${encoded(JSON.stringify(head))}.${encoded(payload)}`;
      return `${text}.${head.alg === "none" ? "" : encoded(signature(text, head.alg, key))}`;
    });
  },
};

function handle(request, response) {
  if (request.url === "/jwks") fetches.push(request.url);
  if (!fault || request.url === "/token") return serve(request, response);
  if (fault === "reset") return request.socket.destroy();
  if (fault === "hang") return undefined;
  if (request.url !== "/jwks") return serve(request, response);
  return response.writeHead(fault.status, fault.headers).end(fault.body);
}

async function main() {
  console.info = console.error;
  ({ Provider } = await import(pathToFileURL(require.resolve("oidc-provider"))));
  commands.rotate("RS256", false);
  const server = keyStore ? require("node:https").createServer({ pfx: fs.readFileSync(keyStore), passphrase }, handle)
    : require("node:http").createServer(handle);
  await new Promise((listening) => server.listen(new URL(issuer).port, "127.0.0.1", listening));
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [name, ...words] = JSON.parse(line);
    console.log(JSON.stringify(commands[name](...words) ?? null));
  }
  process.exit(0);
}

main();

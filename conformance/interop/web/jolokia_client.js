// SPDX-License-Identifier: Apache-2.0
// Makes each kind of call of Jolokia's JavaScript client, and prints the results as JSON.
// The arguments are the agent's URL, a user, a password, and the names of the broker's and a queue's MBean.

// The client looks for `btoa` in a browser's window.
globalThis.window = globalThis;
const Jolokia = require("@jolokia.js/simple");
const [url, username, password, broker, queue] = process.argv.slice(2);

async function calls(method) {
  const jolokia = new Jolokia({ url, username, password, method, headers: { Origin: "http://localhost" } });
  const failure = (call) => call.then((value) => ({ value }), ({ status, error_type }) => ({ status, error_type }));
  const read = { type: "read", mbean: queue, attribute: "Name" };
  return {
    protocol: (await jolokia.version()).protocol,
    name: await jolokia.getAttribute(queue, "Name"),
    several: await jolokia.getAttribute(queue, ["Durable", "MessageCount"]),
    written: await jolokia.setAttribute(broker, "MessageCounterMaxDayCount", 10),
    count: await jolokia.execute(queue, "countMessages(java.lang.String)", "colour='red'"),
    found: await jolokia.search(`${broker},component=acceptors,name="s*"`),
    listed: (await jolokia.list(["java.lang", "type=Threading", "attr"])).ThreadCount.type,
    missing: await failure(jolokia.getAttribute(queue, "Nope")),
    bulk: (await jolokia.request([read, { ...read, attribute: "Nope" }], { method: "post" })).map((it) => it.status),
  };
}

Promise.all(["get", "post"].map(calls)).then((results) => console.log(JSON.stringify(results)));

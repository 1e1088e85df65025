// SPDX-License-Identifier: Apache-2.0
// The matrix's agent for rhea: `node agent.js HOST PORT USER PASSWORD`. agents.py describes the requests.

const readline = require('readline');
const rhea = require('rhea');

const [host, port, username, password] = process.argv.slice(2);
const { wrap_binary: binary, wrap_double: double, wrap_int: int, wrap_long: long } = rhea.types;
const DATA_SECTION = 0x75;
const container = rhea.create_container();
const connection = container.connect({ host, port: Number(port), username, password, reconnect: false });
const subscriptions = new Map();

function typed(value) {
  if (value === null || value === undefined) return ['null', null];
  if (Buffer.isBuffer(value)) return ['bytes', value.toString('hex')];
  if (typeof value === 'boolean') return ['bool', value];
  if (typeof value === 'string') return ['str', value];
  if (typeof value === 'number') return [Number.isInteger(value) ? 'int' : 'float', value];
  return ['object', JSON.stringify(value)];
}

const allTyped = (entries) => Object.fromEntries(entries.map(([name, value]) => [name, typed(value)]));

function build(kind, id) {
  const bodies = {
    text: `héllo ✓ ${id}`,
    bytes: rhea.message.data_section(Buffer.from(Array.from({ length: 256 }, (_, index) => index))),
    map: { s: 'värde', i: int(42), l: long(2 ** 40), d: double(1.5), b: true, by: binary(Buffer.from([1, 2, 3])) },
  };
  const properties = { p_str: 'värde', p_int: int(7), p_long: long(2 ** 40), p_bool: true, p_dbl: double(2.5), p_id: id };
  return { durable: true, correlation_id: `corr-${id}`, subject: `kind-${kind}`, application_properties: properties, body: bodies[kind] };
}

function describeBody(body) {
  if (body === null || body === undefined) return ['none', null];
  if (body.typecode === DATA_SECTION) return Buffer.isBuffer(body.content) ? typed(body.content) : ['data', typeof body.content];
  if (typeof body === 'string') return ['text', body];
  if (Buffer.isBuffer(body)) return typed(body);
  if (typeof body === 'object') return ['map', allTyped(Object.entries(body))];
  return [typeof body, String(body)];
}

function describe(message) {
  return {
    body: describeBody(message.body),
    props: allTyped(Object.entries(message.application_properties ?? {}).filter(([name]) => name.startsWith('p_'))),
    durable: Boolean(message.durable),
    corr: message.correlation_id === undefined ? null : String(message.correlation_id),
    type: message.subject ?? null,
    redelivered: message.delivery_count > 0,
  };
}

// Resolves at the event `wanted`; rejects at one of `failures`, or after the time.
function event(link, wanted, failures = [], milliseconds = 10000) {
  return new Promise((resolve, reject) => {
    const fail = (name) => () => end(reject, new Error(`${name} ${JSON.stringify(link.error)}`));
    const handlers = [[wanted, () => end(resolve)], ...failures.map((name) => [name, fail(name)])];
    const timer = setTimeout(() => end(reject, new Error(`no ${wanted} in time`)), milliseconds);
    function end(settle, value) {
      clearTimeout(timer);
      handlers.forEach(([name, handler]) => link.removeListener(name, handler));
      settle(value);
    }
    handlers.forEach(([name, handler]) => link.on(name, handler));
  });
}

const operations = {
  async send({ address, domain, kind, id }) {
    const sender = connection.open_sender({ target: { address, capabilities: domain } });
    await event(sender, 'sendable', ['sender_error']);
    sender.send(build(kind, id));
    await event(sender, 'accepted', ['rejected', 'released', 'modified']);
    sender.close();
    await event(sender, 'sender_close');
  },

  async sub({ address, domain, selector }) {
    const source = { address, capabilities: domain, filter: selector ? rhea.filter.selector(selector) : undefined };
    const receiver = connection.open_receiver({ source, autoaccept: false, credit_window: 10 });
    const arrived = [];
    subscriptions.set(address, { receiver, arrived });
    receiver.on('message', (context) => arrived.push(context));
    await event(receiver, 'receiver_open', ['receiver_error']);
  },

  async recv({ address, timeout_ms: milliseconds }) {
    const { receiver, arrived } = subscriptions.get(address);
    if (!arrived.length) await event(receiver, 'message', [], milliseconds).catch(() => {});
    const context = arrived.shift();
    context?.delivery.accept();
    return { msg: context ? describe(context.message) : null };
  },

  async unsub({ address }) {
    const receiver = subscriptions.get(address)?.receiver;
    if (!subscriptions.delete(address)) return;
    receiver.close();
    await event(receiver, 'receiver_close');
  },
};

async function handle(request) {
  if (request.tx) throw new Error('unsupported: tx');
  return (await operations[request.op](request)) ?? {};
}

container.on('error', (error) => console.error(error));
connection.on('disconnected', () => process.exit(1));
connection.on('connection_open', async () => {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await handle(JSON.parse(line)).catch((error) => ({ error: error.message }))));
  }
  process.exit(0);
});

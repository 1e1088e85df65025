// SPDX-License-Identifier: Apache-2.0
// rhea, unmodified, over TCP and WebSocket: `node features.js HOST PORT [like-artemis]`. Scenario by scenario; the last line counts.
// This client has no transactions.
'use strict';

const assert = require('assert');
const rhea = require('rhea');
const WebSocket = require('ws');

const [host, port] = [process.argv[2], Number(process.argv[3])];
const WAIT = 15000;
const RUN = Date.now().toString(36);
const scenarios = [];
const scenario = (title, run) => scenarios.push([title, run]);
const betterThanArtemis = process.argv[4] === 'like-artemis' ? (title) => console.log(`skipped ${title}`) : scenario;
const fresh = (name) => `js.${name}.${RUN}`;

/** The first of these events; one that is in `failures` instead, or none in time, is an error. */
function event(emitter, name, failures = []) {
  return new Promise((resolve, reject) => {
    const handlers = {};
    const timer = setTimeout(() => done(reject, new Error(`no ${name} in time`)), WAIT);
    function done(end, value) {
      clearTimeout(timer);
      for (const [known, handler] of Object.entries(handlers)) emitter.removeListener(known, handler);
      end(value);
    }
    handlers[name] = (context) => done(resolve, context);
    for (const failure of failures) {
      handlers[failure] = (context) => {
        const { error } = context.receiver || context.sender || context.connection;
        done(reject, new Error(`expected ${name}, came ${failure}: ${error}`));
      };
    }
    for (const [known, handler] of Object.entries(handlers)) emitter.on(known, handler);
  });
}

/** One connection; what its receivers get waits in their `inbox`. */
class Client {
  static async open(transport = 'tcp', options = {}, perMessageDeflate = false) {
    const one = new Client();
    one.container = rhea.create_container();
    const how = { host, port, username: 'a', password: 'a', reconnect: false, ...options };
    if (transport !== 'tcp') {
      const Watched = function (...told) {
        one.socket = new WebSocket(...told);
        return one.socket;
      };
      how.connection_details = one.container.websocket_connect(Watched)(`ws://${host}:${port}`, transport, { perMessageDeflate });
    }
    one.connection = one.container.connect(how);
    one.connection.on('disconnected', () => {});
    await event(one.connection, 'connection_open', ['connection_error', 'disconnected']);
    return one;
  }

  async sender(address, capability = 'queue') {
    const sender = this.connection.open_sender({ target: { address, capabilities: capability } });
    await event(sender, 'sendable', ['sender_error']);
    return sender;
  }

  async send(address, capability, ...bodies) {
    const sender = await this.sender(address, capability);
    for (const body of bodies) await accepted(sender, body);
    sender.close();
    await event(sender, 'sender_close');
  }

  async receiver(source, options = {}) {
    const receiver = this.connection.open_receiver({ source, credit_window: 100, ...options });
    receiver.inbox = [];
    receiver.on('message', (context) => {
      receiver.inbox.push(context.message);
      receiver.emit('arrived');
    });
    await event(receiver, 'receiver_open', ['receiver_error']);
    return receiver;
  }

  async close() {
    this.connection.close();
    await event(this.connection, 'connection_close');
  }
}

async function accepted(sender, body) {
  const answer = event(sender, 'accepted', ['rejected', 'released', 'modified']);
  sender.send(typeof body === 'string' ? { body, durable: true } : body);
  await answer;
}

async function message(receiver) {
  if (!receiver.inbox.length) await event(receiver, 'arrived');
  return receiver.inbox.shift();
}

async function bodies(receiver, count) {
  const all = [];
  while (all.length < count) all.push((await message(receiver)).body);
  return all;
}

const queue = (address) => ({ address, capabilities: 'queue' });
const topic = (address) => ({ address, capabilities: 'topic' });

scenario('TCP and WebSocket → messages go through a queue in order', async () => {
  for (const transport of ['tcp', ['amqp'], ['binary', 'AMQPWSB10', 'amqp']]) {
    const client = await Client.open(transport);
    const where = fresh(`basic-${transport}`.replace(/,/g, '-'));
    const numbers = [...Array(50).keys()].map(String);
    const receiver = await client.receiver(queue(where));
    await client.send(where, 'queue', ...numbers);
    assert.deepStrictEqual(await bodies(receiver, 50), numbers);
    await client.close();
  }
});

async function large(transport) {
  const body = Buffer.alloc(10 * 1024 * 1024, 'all of it ');
  const client = await Client.open(transport);
  const where = fresh(`large-${transport}`);
  await client.send(where, 'queue', { body: rhea.message.data_section(body), durable: true });
  const found = await message(await client.receiver(queue(where)));
  assert(body.equals(found.body.content), 'the body has changed');
  await client.close();
}

scenario('a body of 10 MiB → arrives whole', () => large('tcp'));

// rhea makes a WebSocket frame of each AMQP frame; Artemis allows 128 KiB for these and 64 KiB for those.
betterThanArtemis('a body of 10 MiB over WebSocket → arrives whole', () => large(['amqp']));

scenario('a WebSocket that asks for compression → has it both ways, and messages arrive whole', async () => {
  const text = 'all of it '.repeat(5000);
  const texts = [...Array(20).keys()].map((number) => `${number} ${text}`);
  for (const asked of [{ threshold: 0 }, { serverNoContextTakeover: true, clientNoContextTakeover: true }]) {
    const client = await Client.open(['amqp'], {}, asked);
    assert.strictEqual(client.socket.extensions, 'permessage-deflate');
    const where = fresh(`compressed-${Object.keys(asked)[0]}`);
    const receiver = await client.receiver(queue(where));
    await client.send(where, 'queue', ...texts);
    assert.deepStrictEqual(await bodies(receiver, texts.length), texts);
    const { bytesRead, bytesWritten } = client.socket._socket;
    assert(Math.max(bytesRead, bytesWritten) < text.length, `${bytesRead} bytes came and ${bytesWritten} went`);
    await client.close();
  }
});

scenario('a topic → every subscriber has every message', async () => {
  const client = await Client.open();
  const where = fresh('topic');
  const receivers = [await client.receiver(topic(where)), await client.receiver(topic(where))];
  await client.send(where, 'topic', 'one', 'two');
  for (const receiver of receivers) assert.deepStrictEqual(await bodies(receiver, 2), ['one', 'two']);
  await client.close();
});

scenario('a question with a dynamic node for the answer → is answered there', async () => {
  const [asking, answering] = [await Client.open(), await Client.open()];
  const where = fresh('questions');
  const questions = await answering.receiver(queue(where));
  const answers = await asking.receiver({ dynamic: true });
  await asking.send(where, 'queue', { body: 'question', reply_to: answers.source.address, correlation_id: 'c-1' });
  const asked = await message(questions);
  const relay = await answering.sender(undefined);
  await accepted(relay, { to: asked.reply_to, body: `${asked.body} answered`, correlation_id: asked.correlation_id });
  const answer = await message(answers);
  assert.deepStrictEqual([answer.body, answer.correlation_id], ['question answered', 'c-1']);
  await Promise.all([asking.close(), answering.close()]);
});

scenario('the connection breaks → rhea connects again, and sender and receiver go on', async () => {
  const client = await Client.open('tcp', { reconnect: true, initial_reconnect_delay: 10 });
  const where = fresh('reconnect');
  const receiver = await client.receiver(queue(where));
  const sender = await client.sender(where);
  await accepted(sender, 'before');
  assert.deepStrictEqual(await bodies(receiver, 1), ['before']);
  const again = Promise.all([event(client.connection, 'connection_open'), event(sender, 'sendable')]);
  client.connection.socket.destroy(new Error('cut'));
  await again;
  await accepted(sender, 'after');
  assert.deepStrictEqual(await bodies(receiver, 1), ['after']);
  await client.close();
});

scenario('a selector → the messages that match', async () => {
  const client = await Client.open();
  const where = fresh('selector');
  const receiver = await client.receiver({ ...queue(where), filter: rhea.filter.selector("colour = 'red'") });
  for (const colour of ['blue', 'red']) await client.send(where, 'queue', { body: colour, application_properties: { colour } });
  assert.deepStrictEqual(await bodies(receiver, 1), ['red']);
  await client.close();
});

scenario('a browser → sees what a consumer then takes', async () => {
  const client = await Client.open();
  const where = fresh('browsed');
  await client.send(where, 'queue', 'one', 'two');
  for (const mode of ['copy', 'move']) {
    assert.deepStrictEqual(await bodies(await client.receiver({ ...queue(where), distribution_mode: mode }), 2), ['one', 'two']);
  }
  await client.close();
});

scenario('a shared durable subscription → collects for whoever comes next', async () => {
  const where = fresh('shared');
  const source = { address: where, capabilities: ['topic', 'shared', 'global'], durable: 2, expiry_policy: 'never' };
  const [away, next] = [await Client.open(), await Client.open()];
  await away.receiver(source, { name: where });
  await away.close();
  await next.send(where, 'topic', 'meanwhile');
  assert.deepStrictEqual(await bodies(await next.receiver(source, { name: where }), 1), ['meanwhile']);
  await next.close();
});

scenario('a message that always fails → comes ten times, then to the dead-letter queue', async () => {
  const client = await Client.open();
  const where = fresh('failing');
  const failing = await client.receiver(queue(where), { autoaccept: false });
  failing.on('message', ({ delivery }) => delivery.modified({ delivery_failed: true }));
  await client.send(where, 'queue', 'dead');
  const dead = await client.receiver({ ...queue('DLQ'), filter: rhea.filter.selector(`_AMQ_ORIG_ADDRESS = '${where}'`) });
  assert.deepStrictEqual(await bodies(dead, 1), ['dead']);
  assert.deepStrictEqual(failing.inbox.map((one) => one.delivery_count || 0), [...Array(10).keys()]);
  await client.close();
});

scenario('a scheduled message → not before its time', async () => {
  const client = await Client.open();
  const [where, due] = [fresh('scheduled'), Date.now() + 1000];
  await client.send(where, 'queue', { body: 'later', message_annotations: { 'x-opt-delivery-time': rhea.types.wrap_long(due) } });
  await message(await client.receiver(queue(where)));
  assert(Date.now() >= due, 'it came early');
  await client.close();
});

scenario('a wrong password → is refused', async () => {
  await assert.rejects(Client.open('tcp', { password: 'wrong' }), /connection_error|disconnected/);
});

async function main() {
  let passed = 0;
  let failed = 0;
  for (const [title, run] of scenarios) {
    const began = Date.now();
    try {
      await run();
      passed += 1;
      console.log(`ok      ${title} (${Date.now() - began} ms)`);
    } catch (error) {
      failed += 1;
      console.log(`FAILED  ${title}\n${error.stack}`);
    }
  }
  console.log(`${passed} passed, ${failed} failed`);
  process.exit(failed || !passed ? 1 : 0);
}

main();

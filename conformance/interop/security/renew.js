// SPDX-License-Identifier: Apache-2.0
// MQTT.js as a client that logs in with the first token on its input, and renews with each further one. It prints what the broker answers.
'use strict';

const mqtt = require('mqtt');
const readline = require('node:readline');

const [port, authenticationMethod] = process.argv.slice(2);
let client;

readline.createInterface({ input: process.stdin }).on('line', (token) => {
  const message = authenticationMethod === 'OAUTHBEARER' ? `n,,\x01auth=Bearer ${token}\x01\x01` : token;
  const properties = { authenticationMethod, authenticationData: Buffer.from(message) };
  if (client) {
    // The library handles the answer, but has no public call for the request.
    client._sendPacket({ cmd: 'auth', reasonCode: 0x19, properties });
    return;
  }
  client = mqtt.connect(`mqtt://127.0.0.1:${port}`, { protocolVersion: 5, reconnectPeriod: 0, properties });
  client.on('packetreceive', (packet) => console.log(packet.cmd, packet.reasonCode));
  client.on('error', (error) => console.log('error', error.message));
  client.on('close', () => process.exit());
}).on('close', () => process.exit());

// SPDX-License-Identifier: Apache-2.0
// Lists the devices' readings, over STOMP on a WebSocket. It takes each WebSocket message for one frame, which suits short readings.
const [form, input, state, list] = ["form", "input", "p", "ul"].map((name) => document.querySelector(name));
const HEARTBEAT_MS = 60000;

function parse(frame) {
  const end = frame.indexOf("\n\n");
  const [command, ...lines] = frame.slice(0, end).split("\n");
  const header = (name) => lines.find((line) => line.startsWith(`${name}:`))?.slice(name.length + 1).replaceAll("\\c", ":");
  return { command, header, body: frame.slice(end + 2, frame.lastIndexOf("\0")) };
}

form.onsubmit = (event) => {
  event.preventDefault();
  form.hidden = true;
  const socket = new WebSocket("wss://localhost:61614", "v12.stomp");
  const send = (...lines) => socket.send(`${lines.join("\n")}\n\n\0`);
  let reason = "the broker is unreachable, or the browser does not trust its certificate";
  let heartbeat;

  socket.binaryType = "arraybuffer";
  socket.onopen = () => {
    reason = "the connection has ended";
    send("CONNECT", "accept-version:1.2", "host:localhost", "login:viewer", `passcode:${input.value}`, `heart-beat:${HEARTBEAT_MS},0`);
    // The broker closes a silent connection.
    heartbeat = setInterval(() => socket.send("\n"), HEARTBEAT_MS);
  };
  socket.onmessage = ({ data }) => {
    const { command, header, body } = parse(new TextDecoder().decode(data));
    if (command === "CONNECTED") {
      send("SUBSCRIBE", "id:1", "destination:devices.#", "subscription-type:MULTICAST", "receipt:subscribed");
    } else if (command === "RECEIPT") {
      state.textContent = "Watching";
    } else if (command === "MESSAGE") {
      list.appendChild(document.createElement("li")).textContent = `${header("destination")}: ${body}`;
    } else if (command === "ERROR") {
      reason = header("message");
    }
  };
  socket.onclose = () => {
    clearInterval(heartbeat);
    state.textContent = `Not connected: ${reason}`;
    form.hidden = false;
  };
};

// A node of the bare program, which shows the least that a replicated, durable write costs in Node.
// It has Quorate's sockets and disk writes, but no protocol, checksums, sessions or state.
//
//   node bare-node.mjs FILE PORT [FOLLOWER_PORT...]
//
// A message is a batch of commands. Its answer is one byte, and answers keep the order of messages.
import { once } from "node:events";
import { constants, openSync, write, writeFileSync } from "node:fs";
import { WebSocket, WebSocketServer } from "ws";

const [path = "", port, ...followerPorts] = process.argv.slice(2);
const FILE_BYTES = 64 * 2 ** 20;
const ANSWER = Buffer.of(1);

// A write into allocated blocks syncs no metadata, as in Quorate's log.
writeFileSync(path, Buffer.alloc(FILE_BYTES), { flush: true });
const file = openSync(path, constants.O_WRONLY | constants.O_DSYNC);
let position = 0;

/** @typedef {{ senders: WebSocket[], votes: number }} Batch */
/** @type {{ socket: WebSocket, unanswered: Batch[] }[]} */
const followers = [];
const quorum = Math.floor((followerPorts.length + 1) / 2) + 1;
/** @type {Buffer[]} */
let messages = [];
/** @type {WebSocket[]} */
let senders = [];
let isBusy = false;

/** @param {Batch} batch */
function vote(batch) {
  if (++batch.votes === quorum) for (const sender of batch.senders) sender.send(ANSWER);
}

/** Stores and forwards all messages that arrived while the disk was busy. */
function writeBatch() {
  isBusy = messages.length > 0;
  if (!isBusy) return;
  const bytes = Buffer.concat(messages);
  const batch = { senders, votes: 0 };
  messages = [];
  senders = [];
  for (const { socket, unanswered } of followers) {
    unanswered.push(batch);
    socket.send(bytes);
  }
  if (position + bytes.length > FILE_BYTES) position = 0;
  write(file, bytes, 0, bytes.length, position, (error, written) => {
    if (written !== bytes.length) throw error ?? new Error(`short write to ${path}`);
    vote(batch);
    writeBatch();
  });
  position += bytes.length;
}

for (const followerPort of followerPorts) {
  const socket = new WebSocket(`ws://127.0.0.1:${followerPort}`, { perMessageDeflate: false });
  /** @type {Batch[]} */
  const unanswered = [];
  socket.on("message", () => vote(/** @type {Batch} */ (unanswered.shift())));
  followers.push({ socket, unanswered });
  await once(socket, "open");
}

const server = new WebSocketServer({ host: "127.0.0.1", port: Number(port) }, () => console.log("ready"));
server.on("connection", (socket) =>
  socket.on("message", (message) => {
    messages.push(/** @type {Buffer} */ (message));
    senders.push(socket);
    if (isBusy) return;
    isBusy = true;
    setImmediate(writeBatch);
  }),
);

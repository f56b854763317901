// Runs in a node before Quorate. Counts the bytes that it reads from its snapshots, and delays these reads on request.
const fs = require("node:fs");

const snapshots = new Set();
const { open, openSync, read, readSync } = fs;
let readBytes = 0;
let delayMs = 0;

function note(path, descriptor) {
  if (String(path).includes("/snapshot/")) snapshots.add(descriptor);
  else snapshots.delete(descriptor);
  return descriptor;
}

fs.open = (path, ...rest) => {
  const done = rest.pop();
  open(path, ...rest, (error, descriptor) => done(error, note(path, descriptor)));
};
fs.openSync = (path, ...rest) => note(path, openSync(path, ...rest));
fs.read = (descriptor, ...rest) => {
  if (!snapshots.has(descriptor)) return read(descriptor, ...rest);
  const done = rest.pop();
  const begin = () =>
    read(descriptor, ...rest, (error, count, buffer) => {
      readBytes += count;
      done(error, count, buffer);
    });
  return delayMs === 0 ? begin() : void setTimeout(begin, delayMs);
};
fs.readSync = (descriptor, ...rest) => {
  if (!snapshots.has(descriptor)) return readSync(descriptor, ...rest);
  if (delayMs > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs);
  const count = readSync(descriptor, ...rest);
  readBytes += count;
  return count;
};

process.on("message", (message) => {
  if (message.probe === undefined) return;
  delayMs = message.probe.delayMs ?? delayMs;
  process.send({ kind: "probe", readBytes });
});
// The threads of a loader run this file too, and have no channel.
process.channel?.unref();

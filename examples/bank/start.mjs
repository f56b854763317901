// node examples/bank/start.mjs [ROUNDS]
// Transfers money while nodes die and accounts move between groups. The total must never change.
import { execFile } from "node:child_process";
import { randomInt, randomUUID } from "node:crypto";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { connect, startTestCluster } from "quorate";
import { accounts } from "./bank.mjs";
import { audit, transfer } from "./teller.mjs";

const BIN = fileURLToPath(new URL("../../bin/quorate.js", import.meta.url));
const NAMES = Array.from({ length: 30 }, (_, index) => `account-${index}`);
const OPENING_BALANCE = 100;
const TELLERS = 4;
/** Without a time limit, a call waits out every failure, and its outcome is never unknown. */
const PATIENTLY = { timeoutMs: 0 };

const rounds = Number(process.argv[2] ?? 6);
if (!Number.isInteger(rounds) || rounds < 1) throw new RangeError("ROUNDS must be a whole number from 1 on");

const cluster = await startTestCluster({ machines: [new URL("bank.mjs", import.meta.url)], groups: 3 });
const q = connect(cluster.endpoints);
let isOpen = true;
let transfers = 0;

async function tell() {
  const pick = () => /** @type {string} */ (NAMES[randomInt(NAMES.length)]);
  while (isOpen)
    if (await transfer(q, { id: randomUUID(), from: pick(), to: pick(), amount: randomInt(1, 60) }, PATIENTLY))
      transfers++;
}

/** @param {string} event */
async function report(event) {
  const total = await audit(q, NAMES, PATIENTLY);
  console.log(`${event.padEnd(24)} total ${total} after ${transfers} transfers`);
  if (total !== NAMES.length * OPENING_BALANCE) throw new Error("the total has changed");
}

async function disturb() {
  for (let round = 0; round < rounds; round++) {
    const node = 1 + (round % cluster.nodes.length);
    await cluster.kill(node);
    await report(`node ${node} killed`);
    await cluster.start(node);
    const command = ["range", round % 2 === 0 ? "split" : "merge"];
    const options = ["--machine", "accounts", "--endpoints", cluster.endpoints.join(",")];
    await promisify(execFile)(process.execPath, [BIN, ...command, ...options]);
    await report(`quorate ${command.join(" ")}`);
  }
  isOpen = false;
}

try {
  await Promise.all(NAMES.map((name) => q.keyed(accounts).at(name).call(OPENING_BALANCE, PATIENTLY)));
  await report("accounts opened");
  await Promise.all([disturb(), ...Array.from({ length: TELLERS }, tell)]);
  const { count } = await q.keyspace("ledger").count({ prefix: "" });
  console.log(`The ledger has ${count} of ${transfers} transfers.`);
  if (count !== transfers) throw new Error("the ledger is wrong");
} finally {
  await q.close();
  await cluster.stop();
}

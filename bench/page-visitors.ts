// This program simulates a number of open live pages. It reads the data that such pages read from a
// node, but shows nothing. The parent process sends "on" to start the reading, and "off" to pause
// it.
import { ObservedCluster, readNode } from "../packages/server/page/observed.ts";
import { pause } from "../packages/cli/src/tools/bench/load.ts";

const [endpoint = "", pages = "10"] = process.argv.slice(2);
/** Milliseconds between two updates of a page, as in `packages/server/page/main.ts`. */
const UPDATE_MS = 250;
const ATTEMPTS_MAX = 10;

let isOn = false;
process.on("message", (message) => (isOn = message === "on"));
process.on("disconnect", () => process.exit(0));

/** Connects one simulated page to the node. On a busy machine, this may need several attempts. */
async function open(): Promise<ObservedCluster> {
  for (let attempts = 1; ; attempts++) {
    try {
      return new ObservedCluster(endpoint, "", (await readNode(endpoint, ""))!);
    } catch (error) {
      if (attempts === ATTEMPTS_MAX) throw error;
      await pause(UPDATE_MS);
    }
  }
}

async function visit(): Promise<void> {
  const cluster = await open();
  for (;;) {
    if (isOn) cluster.refresh();
    else cluster.pause();
    await pause(UPDATE_MS);
  }
}
await Promise.all(Array.from({ length: Number(pages) }, visit));

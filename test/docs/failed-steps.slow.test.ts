import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { pagesIn } from "./pages.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const PAGES = ["README.md", "deploy/README.md", ...pagesIn(root)];

/** These steps do harm, or mislead, if an earlier step has failed. */
const DEPENDENT_STEP = /^(start|stop) \d|^quorate (member wait|snapshot verify|snapshot restore) /u;
/** A block without these words can run none of those steps. */
const DEPENDENT_WORDS = /\b(?:start|stop|wait|verify|restore)\b/u;

/** Replaces the commands of Quorate. Each writes its arguments to descriptor 3. A loop that waits for ever ends the shell. */
const STUBS = `
PATH=
quorate() { echo "quorate $*" >&3; [ "quorate $*" != "$FAILING" ]; }
npx() { "$@"; }
sleep() { (( ++PAUSES < 200 )) || exit; }
start() { echo "start $*" >&3; }
stop() { echo "stop $*" >&3; }
`;

const folder = mkdtempSync(join(tmpdir(), "quorate-failed-steps-"));
after(() => rmSync(folder, { recursive: true }));

function blocksOf(page: string): readonly string[] {
  const text = readFileSync(join(root, page), "utf8");
  return [...text.matchAll(/```sh\n([\s\S]*?)```/gu)].map((match) => match[1]!);
}

/**
 * Pastes a block into a shell that has no other programs, and returns the steps that the shell ran.
 *
 * @param failing - the step that fails; empty if none does.
 */
function paste(block: string, failing: string): readonly string[] {
  const { output } = spawnSync("/bin/bash", ["-c", STUBS + block], {
    cwd: folder,
    env: { FAILING: failing },
    stdio: ["ignore", "ignore", "ignore", "pipe"],
    encoding: "utf8",
  });
  return output[3]!.split("\n").filter((step) => step !== "");
}

test("if a step of a documented block fails, the steps that depend on it do not run", () => {
  const harmful: string[] = [];
  for (const page of PAGES) {
    for (const block of blocksOf(page).filter((each) => DEPENDENT_WORDS.test(each))) {
      // A server runs in the background, and its end fails no step.
      const steps = paste(block, "").filter((step) => step.startsWith("quorate ") && !step.includes(" serve "));
      for (const step of new Set(steps)) {
        const ran = paste(block, step);
        const next = ran.slice(ran.indexOf(step) + 1).find((later) => DEPENDENT_STEP.test(later));
        if (next !== undefined) harmful.push(`${page}: "${next}" runs after "${step}" has failed`);
      }
    }
  }
  assert.deepEqual(harmful, []);
});

test("the first block of the runbook keeps the token if it is pasted again", () => {
  const [prepare] = blocksOf("docs/operating/cluster.md");
  writeFileSync(join(folder, "app.token"), "secret");
  paste(prepare!, "quorate token add app --write ");
  assert.equal(readFileSync(join(folder, "app.token"), "utf8"), "secret");
});

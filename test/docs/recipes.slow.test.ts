import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, test } from "node:test";
import { startTestCluster, type TestCluster } from "quorate";
import { exampleFolder, examplesOf, startExample } from "./run-examples.ts";

/** What the examples of each page print, as one program. */
const PAGES: Readonly<Record<string, string>> = {
  "guide/leader-election.md": "this process leads\n",
  "guide/once-per.md": "write the report\nit ran here\nit has run in this period, or runs elsewhere now\n",
  "guide/job-queue.md": "send a mail to ann@example.org\n",
  "guide/rate-limiter.md": "send a mail to ann\nsend a mail to ben\nno mail to cat\n",
  "guide/live-config.md": "grey\n",
  "guide/service-discovery.md": "now: [ '10.0.0.7:8080' ]\nhttp://10.0.0.7:8080/\n",
};

let cluster: TestCluster;
before(async () => {
  cluster = await startTestCluster({ nodes: 1 });
});
after(() => cluster.stop());

for (const [page, printed] of Object.entries(PAGES)) {
  test(`the examples of docs/${page} run as one program, and print what the page says`, async () => {
    await using folder = exampleFolder();
    const program = startExample(folder.path, examplesOf(page).join("\n"), cluster.endpoints);
    const ended = once(program, "close");
    let stdout = "";
    let stderr = "";
    program.stderr!.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    program.stdout!.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
      // Most of these programs run until somebody stops them.
      if (stdout.length >= printed.length) program.kill("SIGTERM");
    });
    await ended;
    assert.equal(stdout, printed, stderr);
    assert.equal(stderr, "");
  });
}

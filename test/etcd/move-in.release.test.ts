/** Follows "Move in from etcd" word for word. Only the ports differ. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { EtcdClient } from "@quorate/etcd/node";
import { freePorts } from "quorate";
import { lacks } from "../deploy/files.ts";
import { lacksKubernetes, startApi } from "../deploy/kubernetes-api.ts";
import { BIN, finished } from "../quorate/command.ts";
import { bytes, kill, Testbed } from "./servers.ts";

const PAGE = readFileSync(new URL("../../docs/operating/move-from-etcd.md", import.meta.url), "utf8");
const CERTIFICATES = {
  "etcd-cafile": "pki/ca.crt",
  "etcd-certfile": "pki/client.crt",
  "etcd-keyfile": "pki/client.key",
};
const labels = { app: "shop" };
const STATEFUL_SET = {
  apiVersion: "apps/v1",
  kind: "StatefulSet",
  metadata: { name: "shop" },
  spec: {
    podManagementPolicy: "Parallel",
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [{ name: "shop", image: "shop" }] } },
  },
};

/** Returns a hash of each key with its value, in the order of the answer. */
async function contentOf(client: EtcdClient): Promise<string[]> {
  const { kvs } = await client.call("Range", { key: bytes("\0"), range_end: bytes("\0") });
  return kvs.map(({ key, value }) => createHash("sha1").update(key).update("=").update(value).digest("hex"));
}

/** Makes revisions that exceed etcd's limits for one transaction, and keys that the two sides store in different orders. */
async function makeLargeChanges(client: EtcdClient, untilCopied: () => Promise<void>): Promise<void> {
  const putMany = (prefix: string, lease = "0") => {
    const success = Array.from({ length: 100 }, (_, index) => ({ request_put: { key: bytes(prefix + index), lease } }));
    return client.call("Txn", { success });
  };
  const { ID } = await client.call("LeaseGrant", { TTL: 600 });
  for (const part of [1, 2]) await putMany(`/events/${part}/`, ID);
  // Their names alone exceed the 2 MiB that etcd takes in one message.
  for (let part = 0; part < 30; part++) await putMany(`/doomed/${"k".repeat(800)}/${part}/`);
  for (const key of ["/large/1", "/large/2"])
    await client.call("Put", { key: bytes(key), value: Buffer.alloc(1_500_000, key) });
  for (const key of [bytes("😀"), bytes("\ue000"), bytes("\uffff"), Buffer.of(0xff), Buffer.of(0)])
    await client.call("Put", { key });
  await untilCopied();
  await client.call("LeaseRevoke", { ID });
  await client.call("DeleteRange", { key: bytes("/doomed/"), range_end: bytes("/doomed0") });
  await untilCopied();
}

test(
  "Kubernetes moves from an etcd with TLS to Quorate and back, and its watchers end with the right objects",
  { skip: lacksKubernetes || lacks("etcd", "--version") || lacks("etcdctl", "version") },
  async (context) => {
    const bed = new Testbed(context);
    await bed.createEtcdPki();
    const [oldUrl, backUrl] = await Promise.all(["old", "back"].map((name) => bed.startEtcd({ tls: true, name })));
    const api = await startApi(bed, { "etcd-servers": oldUrl, ...CERTIFICATES });
    const untilPods = (...numbers: number[]) =>
      bed.until(async () =>
        assert.equal(
          await bed.run("kubectl", [...api.access, "get", "pods", "--output=name"]),
          numbers.map((number) => `pod/shop-${number}\n`).join(""),
        ),
      );
    const scale = (count: number) => api.kubectl(["scale", "statefulset", "shop", `--replicas=${count}`]);
    api.startController();
    api.kubectl(["create", "--filename", "-"], JSON.stringify(STATEFUL_SET));
    await untilPods(0);

    const free = await freePorts(6);
    const ports = new Map(
      ["7401", "7402", "7403", "2479", "2579", "2679"].map((port, index) => [port, `${free[index]}`]),
    );
    ports.set("2379", new URL(oldUrl!).port).set("2779", new URL(backUrl!).port);
    const page = PAGE.replace(/(?<=127\.0\.0\.1:)\d+/gu, (port) => ports.get(port)!);
    const [prepare, startNodes, follow, backUp, exportBack] = Array.from(
      page.matchAll(/^```sh\n([^`]*)/gmu),
      (match) => match[1]!,
    );
    mkdirSync(join(bed.folder, "bin"));
    writeFileSync(join(bed.folder, "bin/quorate"), `#!/bin/sh\nexec "${process.execPath}" "${BIN}" "$@"\n`, {
      mode: 0o755,
    });
    const exported = [`export PATH="$PWD/bin:$PATH"`, ...page.match(/^export .*/gmu)!].join("\n");
    const shell = (script: string) => ["-ec", `${exported}\n${script}`];

    const nodes = bed.start(
      "bash",
      shell(`trap 'kill $(jobs -p); wait' TERM EXIT\n${prepare}\n${startNodes}\ntouch started\nwait`),
    );
    bed.defer(() => kill(nodes, "SIGTERM"));
    await bed.until(async () => readFileSync(join(bed.folder, "started")));
    const importing = bed.start("bash", shell(`exec ${follow}`), { stdio: ["ignore", "pipe", "pipe"] });
    let messages = "";
    importing.stderr!.on("data", (chunk) => (messages += chunk));
    const imported = finished(importing);
    await bed.until(async () => assert.match(messages, /press Ctrl-C/u));
    scale(2);
    await untilPods(0, 1);
    const PODS = "/api/v1/namespaces/default/pods";
    const { resourceVersion } = JSON.parse(api.kubectl(["get", "--raw", PODS])).metadata;

    await api.stop();
    importing.kill("SIGINT");
    await bed.until(async () => assert.match(messages, /Start the clients on Quorate now/u));
    await api.start({ "etcd-servers": /--etcd-servers=([^`]*)/u.exec(page)![1], ...CERTIFICATES });
    assert.equal((await imported).code, 0, messages);
    await bed.until(async () => {
      const resumed = `${PODS}?watch=true&timeoutSeconds=1&resourceVersion=${resourceVersion}`;
      assert.match(await bed.run("kubectl", [...api.access, "get", "--raw", resumed]), /"code":410/u);
    });
    // The controller has run all the time. It must notice both the new count and the deleted pod.
    api.kubectl(["delete", "pod", "shop-0", "--wait=false"]);
    scale(3);
    await untilPods(0, 1, 2);
    await bed.run("bash", shell(backUp!));

    const exporting = bed.start("bash", shell(`exec ${exportBack}`), { stdio: ["ignore", "pipe", "pipe"] });
    messages = "";
    exporting.stderr!.on("data", (chunk) => (messages += chunk));
    const exportEnded = finished(exporting);
    await bed.until(async () => assert.match(messages, /press Ctrl-C/u));
    scale(4);
    await untilPods(0, 1, 2, 3);
    await api.stop();
    const [here, there] = ["2479", "2779"].map((port) =>
      bed.connect(`https://127.0.0.1:${ports.get(port)}`, bed.readEtcdPki("client")),
    );
    const untilEqual = () => bed.until(async () => assert.deepEqual(await contentOf(there!), await contentOf(here!)));
    await makeLargeChanges(here!, untilEqual);
    await here!.call("Put", { key: bytes("/last"), value: bytes("just before Ctrl-C") });
    exporting.kill("SIGINT");
    const { code, stdout } = await exportEnded;
    assert.equal(code, 0, messages);
    assert.match(stdout, /Start the clients on etcd now/u);
    assert.deepEqual(await contentOf(there!), await contentOf(here!));

    const again = exportBack!.trim().replace("--follow", "");
    await there!.call("Put", { key: bytes("/last"), value: bytes("written on etcd") });
    await there!.call("Put", { key: bytes("/only on etcd") });
    await assert.rejects(bed.run("bash", shell(again)), /etcd has keys already.*--overwrite/u);
    await bed.run("bash", shell(`${again} --overwrite`));
    assert.deepEqual(await contentOf(there!), await contentOf(here!));
    await api.start({ "etcd-servers": backUrl, ...CERTIFICATES });
    await untilPods(0, 1, 2, 3);
  },
);

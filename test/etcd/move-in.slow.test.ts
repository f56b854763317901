/** Follows "Move in from etcd" word for word. Only the ports differ. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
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
    const [prepare, startNodes, follow, backUp, mirror] = Array.from(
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

    bed.start("bash", shell(`exec ${mirror}`));
    scale(4);
    await untilPods(0, 1, 2, 3);
    await api.stop();
    const contentOf = async (port: string) => {
      const client = bed.connect(`https://127.0.0.1:${ports.get(port)}`, bed.readEtcdPki("client"));
      const { kvs } = await client
        .call("Range", { key: bytes("\0"), range_end: bytes("\0") })
        .finally(() => client.close());
      return kvs.map(({ key, value }) => ({ key, value }));
    };
    await bed.until(async () => assert.deepEqual(await contentOf("2779"), await contentOf("2479")));
    await api.start({ "etcd-servers": backUrl, ...CERTIFICATES });
    await untilPods(0, 1, 2, 3);
  },
);

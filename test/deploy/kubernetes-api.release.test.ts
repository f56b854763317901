import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { test, type TestContext } from "node:test";
import { parseAllDocuments } from "yaml";
import { RELEASES, ROOT, withoutHistory } from "../compat/releases.ts";
import { Testbed } from "../etcd/servers.ts";
import { exampleFile, lacks, readExample } from "./files.ts";
import { lacksKubernetes, startApi } from "./kubernetes-api.ts";

const skip = lacksKubernetes || lacks("etcd", "--version");

async function startApiOnEtcd(context: TestContext) {
  const bed = new Testbed(context);
  return startApi(bed, { "etcd-servers": await bed.startEtcd() });
}

test(
  "the Kubernetes API accepts the resources, and the pods meet its strictest standard",
  { skip },
  async (context) => {
    const api = await startApiOnEtcd(context);
    api.kubectl(["apply", "--dry-run=server", "--validate=strict", "--filename", exampleFile("kubernetes.yaml")]);
    api.kubectl(["label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted"]);
    const resources = parseAllDocuments(readExample("kubernetes.yaml")).map((document) => document.toJS() as Resource);
    const { template } = resources.find(({ kind }) => kind === "StatefulSet")!.spec;
    const volumes = [...template.spec.volumes, { name: "data", emptyDir: {} }];
    const pod = { ...template, metadata: { name: "quorate-0" }, spec: { ...template.spec, volumes } };
    const text = JSON.stringify({ apiVersion: "v1", kind: "Pod", ...pod });
    assert.match(api.kubectl(["apply", "--dry-run=server", "--filename", "-"], text), /^pod\/quorate-0 created/u);
  },
);

for (const commit of RELEASES.slice(1)) {
  test(`the file upgrades that of ${commit}`, { skip: skip || withoutHistory(commit) }, async (context) => {
    const api = await startApiOnEtcd(context);
    const old = execFileSync("git", ["show", `${commit}:deploy/kubernetes.yaml`], { cwd: ROOT, encoding: "utf8" });
    const present = readExample("kubernetes.yaml");
    const documentedPatch = /kubectl patch statefulset quorate --patch '(.*)'/u.exec(
      readExample("../docs/operating/upgrading.md"),
    )![1]!;
    for (const flags of [[], ["--server-side"]]) {
      const apply = (file: string): string => api.kubectl(["apply", ...flags, "--filename", "-"], file);
      apply(old);
      if (flags.length > 0) api.kubectl(["patch", "statefulset", "quorate", "--patch", documentedPatch]);
      apply(present);
      apply(present);
      const strategy = api.kubectl(["get", "statefulset", "quorate", "-o", "jsonpath={.spec.updateStrategy}"]);
      assert.deepEqual(JSON.parse(strategy), { type: "OnDelete" });
      api.kubectl(["delete", "--filename", "-"], present);
    }
  });
}

test("roll.sh replaces a pod only while all others are ready", { skip }, async (context) => {
  const api = await startApiOnEtcd(context);
  api.startController();
  api.kubectl(["apply", "--filename", exampleFile("kubernetes.yaml")]);
  const imageOf = (pod: number): string =>
    api.kubectl(["get", "pod", `quorate-${pod}`, "--ignore-not-found", "-o", "jsonpath={.spec.containers[0].image}"]);
  // No kubelet runs, so the test reports the pods as ready.
  const becomeReady = (pod: number, image: string): void => {
    while (imageOf(pod) !== image);
    const status = JSON.stringify({ status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] } });
    api.kubectl(["patch", "pod", `quorate-${pod}`, "--subresource=status", "--type=merge", "--patch", status]);
  };
  for (const pod of [1, 2]) becomeReady(pod, "quorate");
  api.kubectl(["set", "image", "statefulset/quorate", "quorate=quorate:2"]);
  const roll = spawn(exampleFile("roll.sh"), api.access, { stdio: ["ignore", "pipe", "inherit"] });
  context.after(() => void roll.kill());
  const exit = once(roll, "exit");
  const replaced: number[] = [];
  for await (const line of createInterface({ input: roll.stdout })) {
    if (line.startsWith("replacing")) replaced.push(Number(line.at(-1)));
    if (!line.startsWith("waiting:")) continue;
    assert.equal(line, "waiting: 2 of 3 pods are ready");
    for (const pod of [0, 1, 2]) if (!replaced.includes(pod)) assert.equal(imageOf(pod), "quorate");
    becomeReady(replaced.at(-1)!, "quorate:2");
  }
  assert.deepEqual(await exit, [0, null]);
  assert.deepEqual(replaced, [0, 2, 1]);
});

interface Resource {
  readonly kind: string;
  readonly spec: { readonly template: { readonly spec: { readonly volumes: readonly object[] } } };
}

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { lacks } from "../deploy/files.ts";
import { finished } from "../quorate/command.ts";
import { Testbed } from "./servers.ts";

test("kubeadm accepts a node as its external etcd", { skip: lacks("kubeadm", "version") }, async (context) => {
  const bed = new Testbed(context);
  const { urls } = await bed.startNodes({ count: 1 });
  const version = (await bed.run("kubeadm", ["version", "--output=short"])).trim().replace(/[-+].*/u, "");
  const apiVersion = "kubeadm.k8s.io/v1beta4";
  const nodeRegistration = { name: "localhost", criSocket: `unix://${bed.folder}/none`, imagePullPolicy: "Never" };
  const settings = [
    { apiVersion, kind: "InitConfiguration", localAPIEndpoint: { advertiseAddress: "192.0.2.1" }, nodeRegistration },
    { apiVersion, kind: "ClusterConfiguration", kubernetesVersion: version, etcd: { external: { endpoints: urls } } },
  ];
  writeFileSync(join(bed.folder, "kubeadm.yaml"), settings.map((each) => JSON.stringify(each)).join("\n---\n"));
  // Its other checks fail on a machine that is no node of Kubernetes.
  const args = ["init", "phase", "preflight", "--config=kubeadm.yaml", "--v=1"];
  const { stderr } = await finished(bed.start("kubeadm", args, { stdio: ["ignore", "pipe", "pipe"] }));
  assert.match(stderr, /validating the external etcd version/u);
  assert.doesNotMatch(stderr, /ExternalEtcdVersion/u);
});

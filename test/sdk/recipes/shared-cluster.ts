import { after, before } from "node:test";
import { connect, type Quorate, startTestCluster, type TestCluster } from "quorate";

/** The cluster that all tests of one file share. It runs from the first test to the last. */
export let cluster: TestCluster;
/** A connection to it. */
export let quorate: Quorate;

before(async () => {
  cluster = await startTestCluster({ nodes: 1, groups: 1 });
  quorate = connect(cluster.endpoints);
});
after(async () => {
  await quorate.close();
  await cluster.stop();
});

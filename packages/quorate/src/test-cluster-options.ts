import { argument, type Signature } from "@quorate/base";
import { GROUPS_MAX } from "@quorate/ranges";
import { clusterNameRule, type Rules } from "@quorate/sdk";

const { fields, listOf, text, wholeNumber } = argument;

/** Options of `startTestCluster`. */
export interface TestClusterOptions {
  /** Number of nodes, 1 … 31. The default is 3. */
  readonly nodes?: number;
  /**
   * Folder in which the temporary data folder is created. The default is the system's temporary
   * folder. For benchmarks, choose a folder on a real disk.
   */
  readonly folder?: string;
  /**
   * Existing data folder with one subfolder per node, named by the node's id. It is kept when the
   * cluster stops. By default, a new folder is created in `folder`, and removed at the end.
   */
  readonly data?: string;
  /** Name of the cluster. The default is `test`. */
  readonly cluster?: string;
  /**
   * Limits of the nodes, by name, as in `NodeOptions.limits`. All other limits have their defaults.
   */
  readonly limits?: Readonly<Record<string, number>>;
  /**
   * Files that export state machines, which the cluster then runs besides `kv` and `lock`. The
   * nodes are started with the same Node.js options as this process, so `--import tsx` works for
   * them too. The default is none.
   */
  readonly machines?: readonly (string | URL)[];
  /** The file of an application, which is deployed before the cluster is returned. It needs esbuild. */
  readonly app?: string | URL;
  /** Whether the nodes take deploys. The default is true if there is an `app`. */
  readonly allowDeploy?: boolean;
  /** Whether the cluster stores actors. The default is false. */
  readonly actors?: boolean;
  /**
   * Number of groups for the keys of machines made by `keyed`, as in `NodeOptions.groups`. The
   * default is 4, so that the cluster starts quickly.
   */
  readonly groups?: number;
}

const fileRule: argument.ArgumentRule = (value) =>
  typeof value === "string" || value instanceof URL ? "" : "the path or URL of a file";

const testClusterRules: Rules<TestClusterOptions> = {
  nodes: wholeNumber(1, 31),
  folder: text(1),
  data: text(1),
  cluster: clusterNameRule,
  limits: fields({}),
  actors: argument.flag,
  groups: wholeNumber(1, GROUPS_MAX),
  machines: listOf(fileRule),
  app: fileRule,
  allowDeploy: argument.flag,
};
export const START_TEST_CLUSTER_ARGUMENTS: Signature = { options: argument.options(testClusterRules) };
export const DEPLOY_ARGUMENTS: Signature = { app: fileRule, options: argument.options({ force: argument.flag }) };

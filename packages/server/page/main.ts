import { reasonOf } from "@quorate/base";
import { connect, type Quorate } from "@quorate/sdk/browser";
import { AppPanel } from "./app-panel.ts";
import { byId, element, setChildren, setText } from "./dom.ts";
import { GroupsPanel } from "./groups-panel.ts";
import { KeysPanel } from "./keys-panel.ts";
import { LocksPanel } from "./locks-panel.ts";
import { showLog } from "./log-panel.ts";
import { MachinesPanel } from "./machines-panel.ts";
import { NodesPanel } from "./nodes-panel.ts";
import { ObservedCluster, readNode } from "./observed.ts";
import { Plot } from "./plot.ts";
import { RangesPanel } from "./ranges-panel.ts";
import { Rates } from "./rates.ts";
import { RecordsPanel } from "./records-panel.ts";
import { RoomsPanel } from "./rooms-panel.ts";
import { SiteReader } from "./site-reader.ts";
import { SitesPanel } from "./sites-panel.ts";
import { judgeSites } from "./sites-verdict.ts";
import { enableTraffic } from "./traffic.ts";
import { judge, TOKEN_REFUSED } from "./verdict.ts";

/** Milliseconds between two updates of the page. */
const UPDATE_MS = 250;
/** The plots get one value after this many updates. */
const UPDATES_PER_VALUE = 4;
/** Milliseconds between two attempts to reach the node that served the page. */
const RETRY_MS = 1_000;
/** Key under which the tab's session storage has the access token. */
const TOKEN_KEY = "quorate-token";

const nodeEndpoint = `${location.protocol === "https:" ? "wss" : "ws"}://${location.host}`;

/** Asks the visitor for an access token, and stores it until the tab is closed. */
function askToken(): Promise<string> {
  const dialog = byId<HTMLDialogElement>("ask");
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener(
      "close",
      () => {
        // Escape closes the dialog even if the field has characters that no HTTP header may have.
        const field = dialog.querySelector("input")!;
        const token = field.validity.valid ? field.value.trim() : "";
        sessionStorage.setItem(TOKEN_KEY, token);
        resolve(token);
      },
      { once: true },
    );
  });
}

/**
 * Connects to the node that served this page, with the stored access token. If the node refuses the
 * token, asks the visitor for another one. If the node does not answer, tries again.
 */
async function connectToNode(): Promise<{ readonly quorate: Quorate; readonly cluster: ObservedCluster }> {
  for (let token = sessionStorage.getItem(TOKEN_KEY) ?? ""; ;) {
    try {
      const first = await readNode(nodeEndpoint, token);
      if (first !== null) {
        const quorate = connect({ endpoints: [nodeEndpoint], ...(token === "" ? {} : { token }) });
        return { quorate, cluster: new ObservedCluster(nodeEndpoint, token, first) };
      }
    } catch (error) {
      setText(byId("advice"), `This node does not answer: ${reasonOf(error)}. Trying again …`);
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
      continue;
    }
    if (token !== "") setText(byId("ask-why"), TOKEN_REFUSED);
    token = await askToken();
  }
}

function showVerdict(cluster: ObservedCluster): void {
  const sites = cluster.refusesToken ? null : siteReader.status;
  const { mood, sentence, advice, problems } = judgeSites(judge(cluster), cluster, sites);
  byId("verdict").parentElement!.dataset["mood"] = mood;
  setText(byId("verdict"), sentence);
  setText(byId("advice"), advice);
  setChildren(byId("problems"), problems, () => problems.map((problem) => element("li", {}, problem)));
}

/** Performs an action on a site or link. A failover that is refused needs the visitor's consent. */
async function controlSite(cluster: ObservedCluster, action: string, target: string): Promise<void> {
  try {
    await cluster.control(action, target);
  } catch (error) {
    if (action !== "fail-over") throw error;
    if (confirm(`${reasonOf(error)}\n\nFail over anyway?`)) await cluster.control("force-fail-over", target);
  }
}

async function controlNode(action: string, node: number): Promise<void> {
  if (action !== "lead") return cluster.control(action, node);
  const { leader } = cluster;
  if (leader === null) throw new Error("No node leads at present. Wait for a moment.");
  await quorate.client.changeMembers(leader.endpoint, { action: "transfer", node, force: false });
}

const { quorate, cluster } = await connectToNode();
const nodesPanel = new NodesPanel(controlNode);
const statePanels = [new KeysPanel(quorate), new LocksPanel(quorate), new MachinesPanel(quorate)];
const siteReader = new SiteReader(quorate, cluster);
const sitesPanel = new SitesPanel((action, target) => controlSite(cluster, action, target));
const groupsPanel = new GroupsPanel();
const rangesPanel = new RangesPanel();
const roomsPanel = new RoomsPanel(quorate);
const recordsPanel = new RecordsPanel(quorate);
const appPanel = new AppPanel(quorate, {
  openRoom: (machine, key) => roomsPanel.reveal(machine, key),
  offerTables: (names) => recordsPanel.offer(names),
  openTenant: (table, tenant) => recordsPanel.reveal(table, tenant),
});
const rates = new Rates(
  new Plot("rate-plot", "", ["--accent"]),
  new Plot("latency-plot", " ms", ["--accent", "--soft"]),
);
enableTraffic(quorate);
await cluster.awaitFirstAnswers();

for (let update = 0; ; update++) {
  if (document.hidden) cluster.pause();
  else {
    cluster.refresh();
    siteReader.refresh();
    roomsPanel.refresh();
    appPanel.refresh(cluster);
    recordsPanel.refresh();
    for (const panel of statePanels) panel.refresh(cluster);
    showVerdict(cluster);
    sitesPanel.show(cluster, siteReader.status);
    nodesPanel.show(cluster);
    groupsPanel.show(cluster);
    rangesPanel.show(cluster);
    showLog(cluster);
    setText(byId("cluster"), cluster.source?.report?.cluster ?? "");
    byId("traffic").hidden = !cluster.isFromUp;
    if (update % UPDATES_PER_VALUE === 0) rates.add(cluster);
  }
  await new Promise((resolve) => setTimeout(resolve, UPDATE_MS));
}

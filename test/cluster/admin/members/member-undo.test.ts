import assert from "node:assert/strict";
import { test } from "node:test";
import type { CatalogState } from "@quorate/catalog";
import {
  explainUndoneTransfer,
  explainUndoneVote,
} from "../../../../packages/cluster/src/admin/members/member-undo.ts";

/** `places` has a `site/zone` for each node. Nodes 1 to 3 vote, and the command is about node 4. */
function catalogOf({ places = "", state = "up", sites = {}, standby = undefined as object | undefined }): CatalogState {
  const nodes = (places || "/ / / /").split(" ").map((place, index) => {
    const [site, zone = ""] = place.split("/");
    return { node: index + 1, state: index === 3 ? state : "up", zone, ...(site === "" ? {} : { site }) };
  });
  return { nodes, sites, standby } as unknown as CatalogState;
}

test("member add warns if the placement controller may take a vote away again", () => {
  for (const { why, ...layout } of [
    { why: null },
    { why: null, sites: { replicas: 3 } },
    { why: null, places: "a a b b" },
    { why: null, places: "a b c d", sites: { replicas: 3 } },
    { why: null, places: "a a a a b", standby: { primary: "a" } },
    { why: /node 4 is leaving/, state: "leaving" },
    { why: /not in the primary site, a\b/, places: "a a a b", standby: { primary: "a" } },
    { why: /site a has half of the voters/, places: "a b c a", sites: { replicas: 3 } },
    { why: /of node 5 has fewer voters/, places: "a a b a b" },
    { why: /of node 5 has fewer voters/, places: "/x /y /z /x /w" },
  ]) {
    const warning = explainUndoneVote(catalogOf(layout), 4, [1, 2, 3]);
    assert.match(warning ?? "none", why ?? /^none$/, JSON.stringify(layout));
  }
});

test("member transfer warns if the placement controller may choose another leader", () => {
  for (const { why, ...layout } of [
    { why: null },
    { why: null, places: "a a b b", sites: { leaders: ["b"] } },
    { why: /node 4 is drained/, state: "drained" },
    { why: /not in a site of leaders \(a\)/, places: "a a b b", sites: { leaders: ["a"] } },
  ])
    assert.match(explainUndoneTransfer(catalogOf(layout), 4) ?? "none", why ?? /^none$/, JSON.stringify(layout));
});

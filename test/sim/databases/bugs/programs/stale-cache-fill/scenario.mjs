// Bug: a slow cache-aside reader stores an old page after a writer has invalidated it.
// The corrected version fills the cache only if the generation is unchanged, so pages show all acknowledged comments.
// Report: https://github.com/dust-tt/dust/pull/31576
import assert from "node:assert/strict";
import { balance, request, syncEachWrite, think, twoInstances, withRedis } from "../helpers.mjs";

export const database = "redis";
export const services = twoInstances;

export const setUp = syncEachWrite;

export async function client(urls, index, notes) {
  for (let step = 0; step < 20; step++) {
    const base = balance(urls, index + step);
    const comment = { post: Math.floor(Math.random() * 3), text: `comment-${index}-${step}` };
    if (await request("POST", base, "/comments", comment)) {
      await think(50);
      const page = await request("GET", base, "/page", { post: comment.post });
      notes.push({ ...comment, pageAfterwards: page?.html });
    }
    await think();
  }
}

export async function check(urls, notes) {
  await withRedis(urls.database, async (redis) => {
    for (const { post, text, pageAfterwards } of notes) {
      const markup = `<p>${text}</p>`;
      if (pageAfterwards !== undefined) {
        assert.ok(pageAfterwards.includes(markup), `the author of ${text} got a page without it`);
      }
      const cached = await redis.get(`page:${post}`);
      if (cached !== null) assert.ok(cached.includes(markup), `the cached page of post ${post} lacks ${text}`);
    }
  });
}

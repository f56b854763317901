// The site caches promises to merge concurrent loads, and keeps the rejected ones too.
// One failed load breaks that product until the site restarts.
// Report: https://github.com/11ty/fetch/issues/57
import { call, eventually, sleep } from "../requests.mjs";

export const services = {
  catalog: { file: "catalog.mjs", env: {}, reliable: false },
  site: { file: "site.mjs", env: { CATALOG_URL: "http://catalog:3000" }, reliable: false },
};

export async function client(urls, index, notes) {
  for (let id = 0; id < 20; id++) {
    notes.push(id);
    await call(`${urls.site}/products/${id}`);
    await sleep(200);
  }
}

export async function check(urls, notes) {
  for (const id of new Set(notes))
    await eventually(`${urls.site}/products/${id}`, (product) => product.path === `/${id}`);
}

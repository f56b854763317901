import assert from "node:assert/strict";

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// Sends a POST if there is a body. Returns undefined on a network error, timeout or error status.
export async function call(url, body) {
  const post = body && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  try {
    const res = await fetch(url, { ...post, signal: AbortSignal.timeout(3000) });
    const value = await res.json();
    return res.ok ? value : undefined;
  } catch {
    return undefined;
  }
}

// Dead pooled connections can outlast the faults, so the check retries.
export async function eventually(url, accept = () => true) {
  let value;
  for (let i = 0; i < 40; i++) {
    value = await call(url);
    if (value !== undefined && accept(value)) return value;
    await sleep(500);
  }
  return assert.fail(`${url} did not recover; last reply: ${JSON.stringify(value)}`);
}

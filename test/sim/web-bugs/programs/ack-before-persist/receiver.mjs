import Fastify from "fastify";

const app = Fastify();
const BUG = process.env.BUG === "1";
const queue = [];
async function flush() {
  const count = queue.length;
  try {
    if (count === 0) return;
    const res = await fetch(`${process.env.DB_URL}/events`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(queue.map((event) => event.id)),
      signal: AbortSignal.timeout(2000),
    });
    await res.text();
    if (res.ok) for (const event of queue.splice(0, count)) event.resolve();
  } catch {
    // The batch stays queued for the next flush.
  } finally {
    setTimeout(flush, 100);
  }
}
flush();
app.post("/webhook", async (req) => {
  const stored = new Promise((resolve) => queue.push({ id: req.body.id, resolve }));
  if (!BUG) await stored;
  return {};
});
await app.listen({ port: Number(process.env.PORT), host: process.env.HOST ?? "0.0.0.0" });

import express from "express";

const BUG = process.env.BUG === "1";
const app = express();
let inUse = 0;
function takeSlot(req, res, next) {
  if (inUse >= 4) return res.status(503).json({ error: "pool exhausted" });
  inUse++;
  res.once(BUG ? "finish" : "close", () => inUse--);
  next();
}
app.get("/pool", (req, res) => res.json({ inUse }));
app.get("/report", takeSlot, async (req, res) => {
  try {
    const result = await fetch(`${process.env.DB_URL}/query`, { signal: AbortSignal.timeout(2000) });
    res.json(await result.json());
  } catch {
    res.status(502).json({ error: "database unavailable" });
  }
});
app.listen(Number(process.env.PORT), process.env.HOST);

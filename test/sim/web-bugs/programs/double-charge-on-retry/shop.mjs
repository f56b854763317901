import axios from "axios";
import express from "express";

const app = express().use(express.json());
const BUG = process.env.BUG === "1";
app.post("/checkout", async (req, res) => {
  const { order } = req.body;
  const headers = { "idempotency-key": BUG ? crypto.randomUUID() : `order-${order}` };
  for (let attempt = 0; attempt < 2; attempt++) {
    try {
      const { data } = await axios.post(`${process.env.PROVIDER_URL}/charges`, { order }, { headers, timeout: 1200 });
      return res.json(data);
    } catch {
      // The next attempt has the same key.
    }
  }
  res.status(502).json({ error: "provider unavailable" });
});
app.listen(Number(process.env.PORT), process.env.HOST);

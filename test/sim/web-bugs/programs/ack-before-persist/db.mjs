import express from "express";

const app = express().use(express.json());
const events = new Set();
app.post("/events", (req, res) => {
  for (const id of req.body) events.add(id);
  res.json({});
});
app.get("/events", (req, res) => res.json([...events]));
app.listen(Number(process.env.PORT), process.env.HOST);

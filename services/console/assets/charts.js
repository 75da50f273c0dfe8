// Time series, drawn with uPlot into every element with `data-chart`.

const CHART_REFRESH_MS = 5000;
const CHART_HEIGHT = 160;
// A young region's few samples are shown on an axis of this length.
const CHART_SPAN_S = 60;

// The plot of each element.
const plots = new Map();
let chartQuery = "";

const chartElements = () => [...document.querySelectorAll("[data-chart]")];
const wantedCharts = () =>
  `${new URLSearchParams(chartElements().map((node) => ["chart", node.dataset.chart]))}`;

const chartSizes = new ResizeObserver((entries) => {
  for (const { target } of entries) {
    const size = { width: target.clientWidth, height: CHART_HEIGHT };
    requestAnimationFrame(() => plots.get(target)?.setSize(size));
  }
});

// A canvas needs the resolved colour of a variable.
function colour(name) {
  const probe = document.body.appendChild(document.createElement("span"));
  probe.style.color = `var(--${name})`;
  const resolved = getComputedStyle(probe).color;
  probe.remove();
  return resolved;
}

function formatValue(value, unit) {
  if (value == null) return "–";
  const short = (n) => n.toLocaleString("en", { maximumSignificantDigits: 3, notation: "compact" });
  if (unit !== "ms") return short(value);
  return value < 1000 ? `${short(value)} ms` : `${short(value / 1000)} s`;
}

function chartOptions(node, { unit, lines }) {
  const clock = (seconds) => (seconds ? formatTime(new Date(seconds * 1000)).slice(11, 19) : "–");
  const font = `11px ${getComputedStyle(node).fontFamily}`;
  const axis = { stroke: colour("muted"), font, ticks: { show: false } };
  // The legend shows the latest sample while the pointer is elsewhere.
  const legend = (format) => (plot, value, series, index) =>
    format(index == null ? plot.data?.[series]?.at(-1) : value, unit);
  const line = (label) => {
    const stroke = colour({ p95: "chart-p95", p99: "chart-p99" }[label] ?? "accent");
    // A sample between two gaps has no line, so it gets a point.
    const filter = ({ data }, series) =>
      data[series].flatMap((y, i, all) => (y != null && (all[i - 1] ?? all[i + 1]) == null ? [i] : []));
    const points = { show: false, filter, size: 4, fill: stroke };
    return { label, stroke, width: 1.5, points, value: legend(formatValue) };
  };
  return {
    width: node.clientWidth,
    height: CHART_HEIGHT,
    padding: [10, 24, 0, 0],
    cursor: { y: false, drag: { x: false }, sync: { key: "time" } },
    scales: {
      x: { range: ({ data: [x] }) => [Math.min(x[0], x.at(-1) - CHART_SPAN_S), x.at(-1)] },
      y: { range: (_plot, _min, max) => [0, Math.max(max * 1.15, unit ? 0.1 : 4)] },
    },
    series: [{ label: "at", value: legend(clock) }, ...Object.keys(lines).map(line)],
    axes: [
      { ...axis, size: 26, space: 80, grid: { show: false }, values: (_, ticks) => ticks.map(clock) },
      {
        ...axis,
        size: 56,
        grid: { stroke: colour("line"), width: 1 },
        values: (_, ticks) => ticks.map((tick) => formatValue(tick, unit)),
      },
    ],
  };
}

function discardPlot(node) {
  plots.get(node)?.destroy();
  plots.delete(node);
  chartSizes.unobserve(node);
}

function showInsteadOfPlot(node, text) {
  discardPlot(node);
  setText(node, text);
}

function drawChart(node, times, chart) {
  const lines = Object.values(chart?.lines ?? {});
  if (lines.flat().every((value) => value == null)) return showInsteadOfPlot(node, "No samples yet");
  if (plots.has(node)) return plots.get(node).setData([times, ...lines]);
  node.replaceChildren();
  plots.set(node, new uPlot(chartOptions(node, chart), [times, ...lines], node));
  chartSizes.observe(node);
}

async function refreshCharts() {
  [...plots.keys()].filter((node) => !node.isConnected).forEach(discardPlot);
  chartQuery = wantedCharts();
  if (!chartQuery || document.hidden || !byId("offline").hidden) return;
  try {
    const signal = AbortSignal.timeout(CHART_REFRESH_MS);
    const at = encodeURIComponent(new URLSearchParams(location.search).get("at") ?? "");
    const response = await fetch(`charts?${chartQuery}&at=${at}`, { signal });
    if (!response.ok) throw new Error(`status ${response.status}`);
    const { times, charts } = await response.json();
    for (const node of chartElements()) drawChart(node, times, charts[node.dataset.chart]);
  } catch (error) {
    for (const node of chartElements()) showInsteadOfPlot(node, `No data: ${error.message}`);
  }
}

function restyleCharts() {
  [...plots.keys()].forEach(discardPlot);
  refreshCharts();
}

onReady(() => {
  document.addEventListener("console:updated", () => {
    if (wantedCharts() !== chartQuery) refreshCharts();
  });
  document.addEventListener("visibilitychange", refreshCharts);
  document.addEventListener("console:preferences", restyleCharts);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", restyleCharts);
  setInterval(refreshCharts, CHART_REFRESH_MS);
  refreshCharts();
});

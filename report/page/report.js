"use strict";
// runs has the data, as package report describes them, and names what legends call each run.

const byId = id => document.getElementById(id);

// element returns an HTML element with properties and children.
function element(name, properties, ...children) {
  const e = Object.assign(document.createElement(name), properties);
  e.append(...children);
  return e;
}

const largest = Math.max(...runs.flatMap(run => run.models.map(m => m.bytes)));
const [unit, unitBytes] = largest >= 1e9 ? ["GB", 1e9] : ["MB", 1e6];
const size = bytes => (bytes / unitBytes).toFixed(2) + " " + unit;
const decimals = x => x > 0 ? Math.max(4, Math.ceil(-Math.log10(x))) : 4; // four, or as many as show x
const number = x => x.toFixed(decimals(x / 10));
const mean = m => Math.abs(m.value) < 1e-9 ? "0" : [m.value, m.stderr].filter(Number.isFinite).map(x => x.toFixed(decimals(m.stderr))).join(" ± ");
const perplexity = nll => [1, nll.stderr].filter(Number.isFinite).map(x => (x * Math.exp(nll.value)).toFixed(3)).join(" ± ");
const speeds = d3.extent(runs.flatMap(run => run.models), m => m.speed), timed = speeds[0] < speeds[1];
const rate = speed => `${speed < 100 ? speed.toPrecision(3) : Math.round(speed)} tokens/s`;
const bySpeed = m => timed && m.speed ? d3.interpolateViridis((m.speed - speeds[0]) / (speeds[1] - speeds[0])) : null;
const colour = run => `var(--run${runs.indexOf(run) % 6})`;
const nameOf = run => names[runs.indexOf(run)];

// What can be chosen: the models of all runs.
const models = runs.flatMap(run => run.models.map(m => ({...m, run})));
const files = m => m.kinds ? [] : (m.run.files ?? []).filter(f => f.id === m.id).map(f => f.path);
const kind = m => m.kinds ? m.kinds.join(", ") : m.parent ? "healed" : files(m).length > 0 ? "file" : m.answer ? "result" : "front";
const described = m => files(m).join(", ") || kind(m);
let chosen = models.find(m => m.run === runs[0] && m.id === runs[0].best) ?? models[0];

function choose(m) {
  chosen = m;
  draw();
}

// command returns a shell command with a button that copies it.
function command(text) {
  const code = element("code", {}, ...text.split(/(?= --)/).map(part => element("span", {}, part))); // lines break between flags
  const button = element("button", {type: "button"}, "Copy");
  button.onclick = async () => {
    try {
      await navigator.clipboard.writeText(text);
      button.textContent = "Copied";
      setTimeout(() => button.textContent = "Copy", 1500);
    } catch { // pages that came over plain HTTP may not write to the clipboard
      getSelection().selectAllChildren(code);
    }
  };
  return element("div", {className: "command"}, code, button);
}

// logarithmic returns a logarithmic y scale for KL divergences and marks that draw its axis.
function logarithmic(values) {
  const [low, high] = d3.extent(values), powers = d3.range(Math.floor(Math.log10(low)), Math.ceil(Math.log10(high)) + 1);
  const ticks = powers.flatMap(p => (powers.length > 6 ? [1] : [1, 2, 5]).map(k => +(k + "e" + p))).filter(t => t >= low * 0.8 && t <= high * 1.25);
  const domain = [low * 0.8, high * 1.25];
  return {
    y: {type: "log", domain, label: "KL, nats per token", axis: null},
    axis: [Plot.gridY(ticks), Plot.axisY(ticks, {text: ticks.map(String), tickSize: 0})],
  };
}

// scale explains the colours of a plot.
function scale(low, high, text) {
  const bar = element("b", {});
  bar.style.background = `linear-gradient(to right, ${d3.range(0, 1.01, 0.125).map(d3.interpolateViridis)})`;
  return element("span", {className: "scale"}, low, bar, `${high} ${text}`);
}

// labelOf returns the name of a model in the first plot.
function labelOf(m) {
  if (m.kinds || runs.length === 1) return m.name ?? m.presets?.[0] ?? kind(m);
  return nameOf(m.run) + (m.parent ? ", healed" : "");
}

// answersAndBaselines returns the models to name among several runs for one target: their answers,
// and the best baseline of each kind.
function answersAndBaselines(list) {
  const best = d3.rollup(list.filter(m => m.kinds), same => d3.least(same, m => m.kl.value), labelOf);
  return [...list.filter(m => m.answer), ...best.values()];
}

// addLabels returns marks that name models. With a target, where most have the same size, the labels
// are gap apart on the logarithmic scale; otherwise they stand above the front, to the right.
function addLabels(list, target, kl, gap) {
  const middle = d3.mean(d3.extent(list, m => m.bytes));
  const text = {x: m => m.bytes / unitBytes, y: "at", text: labelOf, fill: m => m.name ? "var(--other)" : m.kinds ? "var(--soft)" : colour(m.run), stroke: "var(--card)", strokeWidth: 4};
  if (!target) {
    const above = {...text, y: m => m.kl.value, dy: -10}, left = m => m.name && m.bytes >= middle; // a long name would leave the plot
    return [Plot.text(list, {...above, filter: m => !left(m), dx: 7, textAnchor: "start"}), Plot.text(list, {...above, filter: left, dx: -7, textAnchor: "end"})];
  }
  let last = 0;
  const labels = d3.sort(list, m => m.kl.value).map(m => ({...m, at: last = Math.max(m.kl.value, last * Math.exp(gap))}));
  kl.domain[1] = Math.max(kl.domain[1], last * 1.1);
  return [
    Plot.text(labels, {...text, filter: m => m.bytes <= middle, dx: 15, textAnchor: "start"}),
    Plot.text(labels, {...text, filter: m => m.bytes > middle, dx: -15, textAnchor: "end"}),
  ];
}

// presetsWithRoom returns the presets whose names do not cover each other, the best known first.
function presetsWithRoom(baselines, width, height, kl) {
  const [least, most] = d3.extent(models, m => m.bytes), rows = height / Math.log(kl.domain[1] / kl.domain[0]);
  const covers = (a, b) => Math.abs(a.bytes - b.bytes) / (most - least) * width < 80 && Math.abs(Math.log(a.kl.value / b.kl.value)) * rows < 16;
  const kept = [];
  for (const m of d3.sort(baselines.filter(m => m.presets && width > 600), m => !/^Q\d_(K|K_M|0)$/.test(m.presets[0]))) {
    if (!kept.some(other => covers(m, other))) kept.push(m);
  }
  return kept;
}

// drawFront plots size against KL.
function drawFront(width) {
  const drawn = models.filter(m => m.kl.value > 0); // a logarithm has no 0
  const x = m => m.bytes / unitBytes, y = m => m.kl.value;
  const points = drawn.filter(m => !m.kinds), baselines = drawn.filter(m => m.kinds && !m.name), others = drawn.filter(m => m.name);
  const shade = m => m.name ? "var(--other)" : m.kinds ? "var(--base)" : colour(m.run);
  const {y: kl, axis} = logarithmic(drawn.map(y)), height = Math.max(300, Math.min(460, width * 0.6));
  const target = runs.every(run => run.target === runs[0].target) && runs[0].target;
  const labelled = !target ? [...others, ...presetsWithRoom(baselines, width, height, kl)] : runs.length > 1 ? answersAndBaselines(drawn) : drawn;
  const labels = labelled.length > 0 ? addLabels(labelled, target, kl, 18 / height * Math.log(kl.domain[1] / kl.domain[0])) : null;
  const plot = Plot.plot({
    ariaLabel: "Size against KL divergence", width, height, marginLeft: 58, marginBottom: 40, y: kl,
    x: {label: `size, ${unit}`, nice: true, ticks: width / 80},
    marks: [
      kl.domain[0] < asGood ? Plot.rect([0], {y1: kl.domain[0], y2: Math.min(asGood, kl.domain[1]), fill: "var(--run2)", fillOpacity: 0.08}) : null,
      axis,
      Plot.line(baselines.filter(m => m.kinds.includes("uniform")), {x, y, z: m => m.run.id, stroke: "var(--base)", strokeDasharray: "3,3"}),
      Plot.line(points.filter(m => !m.parent && !(timed && points.some(n => n.run === m.run && n.bytes <= m.bytes && y(n) < y(m)))), {x, y, z: m => m.run.id, stroke: m => colour(m.run), strokeWidth: 2}),
      Plot.ruleX(drawn.filter(m => m.kl.stderr), {x, y1: m => Math.max(y(m) - m.kl.stderr, y(m) / 10), y2: m => y(m) + m.kl.stderr, stroke: shade}),
      labels,
      Plot.dot(baselines, {x, y, r: 4, stroke: "var(--base)", fill: m => bySpeed(m) ?? "var(--card)", symbol: m => m.kinds.includes("uniform") ? "circle" : "diamond"}),
      Plot.dot(others, {x, y, r: 5, fill: "var(--other)", symbol: "square"}),
      Plot.dot(points, {x, y, r: timed ? 6 : 5, stroke: shade, strokeWidth: timed ? 1 : 2, fill: m => bySpeed(m) ?? (m.answer || m.parent ? shade(m) : "var(--card)"), symbol: m => m.parent ? "star" : "circle"}),
      Plot.dot(drawn.filter(m => m === chosen), {x, y, r: 10, stroke: "var(--ink)", strokeWidth: 1.5}),
      Plot.tip(drawn, Plot.pointer({x, y, title: m => `${size(m.bytes)}, ${m.bits.toFixed(2)} bits per weight${m.speed ? ", " + rate(m.speed) : ""}\nKL ${mean(m.kl)}, ${m.closeness}\n${m.name ?? described(m)} ${m.kinds ? "" : m.id}`})),
    ],
  });
  plot.addEventListener("click", () => plot.value && choose(plot.value));
  return plot;
}

// place splits the name of a unit into its block and its place there. Those outside the blocks have
// no block.
function place(name) {
  const [, block, part] = /^(?:model\.layers|blk)\.(\d+)\.(.+?)(?:\.weight)?$/.exec(name) ?? [];
  return block ? {block: +block, part} : {part: name.replace(/^model\./, "")};
}

// drawMap plots the values of cells, units of the model, in a column for each block. label describes
// the plot to those who do not see it.
function drawMap(label, cells, width, color) {
  const parts = [...new Set(cells.map(c => c.part))], blocks = new Set(cells.map(c => c.block)).size;
  const left = 112, wide = Math.max((width - left) / blocks, 9);
  const text = {x: "block", y: "part", text: "label", fontSize: 11, pointerEvents: "none"};
  return Plot.plot({
    ariaLabel: label, width: left + blocks * wide, height: 28 + 24 * parts.length, marginLeft: left, marginTop: 26, marginRight: 0, marginBottom: 2,
    x: {type: "band", axis: "top", label: null, tickSize: 0, padding: 0, tickFormat: b => wide > 18 || b % 5 === 0 ? String(b) : ""},
    y: {type: "band", domain: parts, label: null, tickSize: 0, padding: 0},
    color: {scheme: "viridis", unknown: "var(--back)", ...color},
    marks: [
      Plot.cell(cells, {x: "block", y: "part", fill: "value", inset: 0.75, rx: 2}),
      wide < 30 ? null : [Plot.text(cells, {...text, filter: c => c.light, fill: "#000"}), Plot.text(cells, {...text, filter: c => !c.light, fill: "#fff"})],
      Plot.tip(cells, Plot.pointer({x: "block", y: "part", title: "title"})),
    ],
  });
}

// drawLevels plots what is kept of each unit of the chosen model.
function drawLevels(width) {
  const {run, levels} = chosen;
  if (!levels) { // of a file
    for (const id of ["outside", "levels-scale"]) byId(id).replaceChildren();
    return "";
  }
  const layers = u => run.quantized && /[._]layers?$/.test(u.name);
  const inner = run.units.filter(u => !layers(u) && !run.units.some(v => v.name.startsWith(u.name + ".") || v.name.startsWith(u.name + "_"))); // without sub-blocks around others
  const all = inner.flatMap(u => u.levels.map(l => l.kept)), low = run.quantized ? Math.min(...all) : 0, high = run.sparse ? 1 : Math.max(...all);
  const cells = inner.map(u => {
    const level = u.levels[levels[run.units.indexOf(u)]] ?? {name: "dropped with its sub-block", kept: 0};
    const value = run.sparse ? 1 - level.kept : level.kept;
    const cell = {...place(u.name), level: level.name, title: `${u.name}\n${level.name}`, light: value > low + 0.58 * (high - low)};
    if (level.kept > 0 || run.sparse) {
      cell.value = value;
      cell.label = run.quantized ? value.toFixed(1) : Math.round(Math.round(1000 * value) / 10) + "%";
    }
    return cell;
  });
  const outside = cells.filter(c => c.block === undefined);
  byId("outside").textContent = outside.map(c => `${c.part}: ${c.level}`).join(", ");
  const dropped = cells.some(c => c.value === undefined) ? "; empty: dropped" : "";
  byId("levels-scale").replaceChildren(run.quantized ? scale(low.toFixed(1), high.toFixed(1), "bits per weight, by layer" + dropped) : scale("0%", "100%", (run.sparse ? "sparsity" : "kept") + ", by layer" + dropped));
  return drawMap("What is kept of each part", cells.filter(c => c.block !== undefined), width, {domain: [low, high]});
}

// drawCosts plots the cost of the smallest level of each unit.
function drawCosts(width) {
  // Levels that only a preset has come last, without a cost.
  const priced = chosen.run.units.map(u => ({...u, levels: u.levels.filter(l => l.cost !== undefined)}));
  const cells = priced.filter(u => u.levels.at(-1)?.cost > 0).map(u => ({
    ...place(u.name), value: u.levels.at(-1).cost, title: [u.name, ...u.levels.map(l => `${l.name}: ${number(l.cost)}`)].join("\n"),
  })).filter(c => c.block !== undefined);
  byId("costs-section").hidden = cells.length === 0;
  if (cells.length === 0) return "";
  const [low, high] = d3.extent(cells, c => c.value), thousandths = x => String(+(1000 * x).toPrecision(2));
  for (const c of cells) {
    c.label = thousandths(c.value);
    c.light = Math.log(c.value / low) > 0.6 * Math.log(high / low);
  }
  byId("costs-scale").replaceChildren(scale(thousandths(low), thousandths(high), "estimated KL cost × 1000, by layer"));
  return drawMap("Estimated KL cost of each part", cells, width, {type: "log"});
}

// drawSearch plots the evaluations of the search in the order in which it spent its tokens.
// Searches for targets share the plot; one for a whole front has it alone, for the colours of sizes.
function drawSearch(width) {
  const {run} = chosen, shown = run.target ? runs.filter(r => r.target) : [run];
  const trials = shown.flatMap(r => r.trials.filter(t => t.kl > 0).map(t => ({...t, run: r})));
  byId("search-section").hidden = trials.length === 0;
  if (trials.length === 0) return "";
  const best = [...d3.rollup(trials, list => d3.least(list, t => t.kl), t => `${runs.indexOf(t.run)} ${t.step}`).values()];
  const some = trials.filter((_, i) => i % Math.ceil(trials.length / 4000) === 0); // more would slow the page down
  const spent = shown.map(r => r.trials.at(-1)?.spent ?? 0);
  byId("search-note").textContent = `${d3.sum(shown, r => r.trials.length)} evaluations with ${d3.format(",")(d3.sum(spent))} tokens, on the search text.` +
    (run.target ? " A line joins the best candidates of each step." : " The search may work on one size at a time.") +
    " Steps may use different parts of that text, so only points from the same step are comparable. Use paretopress bench search to plot the results on held-out text.";
  byId("search-scale").replaceChildren(...!run.target ? [scale(...d3.extent(trials, t => t.bytes).map(size), "size")] : shown.length > 1 ? shown.map(runItem) : []);
  const {y, axis} = logarithmic(trials.map(t => t.kl));
  return Plot.plot({
    ariaLabel: "KL divergence of the search's evaluations", width, height: 260, marginLeft: 58, marginBottom: 40, y,
    x: {label: "tokens spent", tickFormat: "~s", domain: [0, d3.max(spent)], ticks: width / 90},
    color: {scheme: "viridis"},
    marks: [
      axis,
      run.target ? Plot.line(best, {x: "spent", y: "kl", stroke: t => colour(t.run), strokeWidth: 2}) : null,
      Plot.dot(some, {x: "spent", y: "kl", r: run.target ? 2.5 : 3.5, fillOpacity: run.target ? 0.5 : 1, fill: run.target ? t => colour(t.run) : t => t.bytes / unitBytes}),
      Plot.tip(some, Plot.pointer({x: "spent", y: "kl", title: t => `${t.id}, ${size(t.bytes)}\nKL ${number(t.kl)}`})),
    ],
  });
}

// verdict says how good the chosen model is.
function verdict() {
  const {kl, bytes, bits} = chosen;
  let text = `${files(chosen).length > 0 ? files(chosen).join(", ") + ": " : ""}${size(bytes)}, ${bits.toFixed(2)} bits per weight, ${Math.round(100 * bytes / chosen.run.dense_bytes)} % of the ${chosen.run.dense_name ?? "original"} in 16 bits: KL ${mean(kl)}`;
  if (chosen.name) text = `${chosen.name}: ${text}`;
  text += `${chosen.searched ? " on the search text" : ""}, which is ${chosen.closeness}.`;
  const fitness = chosen.run.fitness?.replace(/^max:/, "");
  if (chosen.numbers?.[fitness] !== undefined) text += ` Its ${fitness}, which the search optimized, is ${+chosen.numbers[fitness].toPrecision(5)}.`;
  if (!chosen.searched) text += ` Its perplexity is ${Math.exp(chosen.nll.value).toFixed(3)}${chosen.run.original ? `, the ${chosen.run.dense_name ?? "original"}'s ${Math.exp(chosen.run.original.nll.value).toFixed(3)}` : ""}.`;
  if (chosen.speed) text += ` It generates about ${rate(chosen.speed)} on ${chosen.run.device ?? "the run's device"}${chosen.run.dense_speed ? `, the ${chosen.run.dense_name ?? "original"} ${rate(chosen.run.dense_speed)}` : ""}.`;
  const timing = chosen.run.files?.find(f => f.id === chosen.id)?.timing;
  if (timing) text += ` The file was measured at ${rate(timing.tokens_per_s)} on ${timing.device === chosen.run.device ? "that device" : timing.device}${timing.busy ? ", while the machine was busy" : ""}.`;
  if (chosen.same_top !== undefined) {
    text += ` The most likely token is the same at ${(100 * chosen.same_top).toFixed(1)} % of positions; half of all positions have a KL divergence below ${number(chosen.kl_median)}, 99 % below ${number(chosen.kl_p99)}.`;
  }
  return chosen.worth ? `${text} ${chosen.worth}` : text;
}

// drawTable lists all models.
function drawTable() {
  const several = runs.length > 1;
  const own = [...new Set(models.flatMap(m => Object.keys(m.numbers ?? {})))];
  const numbers = of => own.map(name => of?.[name] === undefined ? "" : String(+of[name].toPrecision(5)));
  const head = ["model", "size", ...own, "KL", "NLL", "perplexity", "same top token", "bits per weight", ...timed ? ["speed"] : [], "quality", "kind", ...several ? ["run"] : []];
  const alignment = i => i === 0 ? "id" : i >= head.indexOf("quality") ? "text" : "";
  const rows = models.map(m => {
    const button = element("button", {type: "button", onclick: () => choose(m)}, m.id);
    const cells = [button, size(m.bytes), ...numbers(m.numbers), mean(m.kl), mean(m.nll), perplexity(m.nll), m.same_top === undefined ? "" : (100 * m.same_top).toFixed(1) + " %", m.bits.toFixed(3), ...timed ? [m.speed ? rate(m.speed) : ""] : [], m.closeness.replace(/ (to|from) the original$/, ""), described(m), ...several ? [nameOf(m.run)] : []];
    const row = element("tr", {className: m.kinds && !m.name ? "baseline" : ""}, ...cells.map((c, i) => element("td", {className: alignment(i)}, c)));
    m.row = row;
    return row;
  });
  const originals = d3.rollup(runs.filter(run => run.original), same => same[0], run => `${run.model} ${mean(run.original.nll)}`);
  for (const {original, original_numbers, dense_bytes, dense_name, model} of originals.values()) {
    const cells = [dense_name ?? "original", size(dense_bytes), ...numbers(original_numbers), "0", mean(original.nll), perplexity(original.nll), "", "16.000"];
    rows.push(element("tr", {className: "baseline"}, ...head.map((h, i) => element("td", {className: alignment(i)}, cells[i] ?? (h === "run" ? model : "")))));
  }
  byId("table").replaceChildren(
    element("thead", {}, element("tr", {}, ...head.map((h, i) => element("th", {scope: "col", className: alignment(i)}, h)))),
    element("tbody", {}, ...rows));
}

// drawRepeat lists for each run how to start its answer in a memory, the command that repeats the run and
// what its results depend on.
function drawRepeat() {
  byId("repeat").replaceChildren(...runs.flatMap(run => [
    ...(run.starts ?? []).flatMap(start => [element("p", {}, start.about), command(start.command)]),
    command(run.command),
    element("dl", {}, ...run.inputs.flatMap(([name, value]) => [element("dt", {}, name), element("dd", {}, value)])),
  ]));
}

// drawChecks says how the files answer that were checked.
function drawChecks() {
  const checked = runs.flatMap(run => run.files ?? []).filter(f => f.check);
  byId("checks-section").hidden = checked.length === 0;
  byId("checks").replaceChildren(...checked.flatMap(({path, check}) => [
    element("p", {}, element("strong", {}, `${path} ${check.verdict}`), `, checked with ${check.runtime}.`),
    element("dl", {}, ...check.lines.flatMap(([label, text]) => [element("dt", {}, label), element("dd", {}, text)])),
  ]));
}

// drawChoice fills the list of models.
function drawChoice() {
  const options = run => models.filter(m => m.run === run).map(m => element("option", {value: models.indexOf(m)}, `${size(m.bytes)} · ${described(m)} · ${m.id}`));
  byId("choice").replaceChildren(...runs.length > 1 ? runs.map(run => element("optgroup", {label: nameOf(run)}, ...options(run))) : options(runs[0]));
  byId("choice").onchange = e => choose(models[e.target.value]);
}

// item returns an entry of a legend.
function item(text, edge, fill) {
  const mark = element("i", {});
  mark.style.borderColor = edge;
  mark.style.background = fill;
  return element("span", {}, mark, text);
}

const runItem = run => item(nameOf(run), colour(run), colour(run));

// drawLegend explains the marks of the first plot.
function drawLegend() {
  byId("legend").replaceChildren(
    ...runs.map(runItem),
    models.some(m => m.kinds && !m.name) ? item("baselines; the dashed line joins those with uniform levels", "var(--base)", "transparent") : "",
    models.some(m => m.name) ? item("other files", "var(--other)", "var(--other)") : "",
    timed ? scale(rate(speeds[0]), rate(speeds[1]), "generated") : "",
    models.some(m => m.parent) ? "★ healed" : "");
}

// draw draws what depends on the chosen model or on the width of the page.
function draw() {
  const width = byId("front").clientWidth;
  byId("front").replaceChildren(drawFront(width));
  byId("levels").replaceChildren(drawLevels(width));
  byId("costs").replaceChildren(drawCosts(width));
  byId("search").replaceChildren(drawSearch(width));
  byId("verdict").textContent = verdict();
  byId("export").replaceChildren(chosen.name ? "" : command(chosen.run.export.replaceAll("POINT", chosen.id)));
  byId("choice").value = models.indexOf(chosen);
  for (const m of models) m.row.ariaCurrent = m === chosen;
}

// summary says what the page has.
function summary() {
  const found = models.filter(m => !m.kinds), [smallest, biggest] = d3.extent(found, m => m.bytes);
  return (found.length === 1 ? "A compressed model" : `${found.length} compressed models`) +
    (size(smallest) !== size(biggest) ? ` from ${size(smallest)} to ${size(biggest)}` : ` of ${size(smallest)}`) +
    `; ${[...new Set(runs.map(run => `the ${run.dense_name ?? "original"} takes ${size(run.dense_bytes)}`))].join(", ")}.` + (runs.some(run => run.partial) ? " A run has not finished." : "") +
    [...new Set(runs.map(run => run.vocabulary ? ` ${run.vocabulary}` : ""))].join("");
}

drawChecks();
if (models.length === 0) { // of a run that was quick, or stopped early
  const paths = runs.flatMap(run => run.files ?? []).map(f => f.path);
  byId("summary").textContent = paths.length > 0 ? `${paths.join(", ")}: not measured on held-out text yet.` : "No model has been scored yet.";
  for (const section of document.querySelectorAll("main > section:not(#checks-section)")) section.hidden = true;
} else {
  byId("summary").textContent = summary();
  drawLegend();
  drawChoice();
  drawTable();
  drawRepeat();
  draw();
  let drawn = innerWidth;
  addEventListener("resize", () => {
    if (innerWidth !== drawn) draw(); // on phones, scrolling changes the height
    drawn = innerWidth;
  });
}

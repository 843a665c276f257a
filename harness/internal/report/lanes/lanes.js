"use strict";

// attachLanes makes pictures of lanes live: they are zoomed and moved by Ctrl and the wheel, by drag and by keys, and say what is under the pointer.
// frame is the element around the picture, which takes the focus. tip is the element, shared by all frames of a page, that shows what is
// under the pointer. The handlers are called with instants in milliseconds of the run; each may be left out:
//   near(at)               more lines for the tip, as a list
//   pick(at, event)        an instant was clicked
//   step(direction)        the reader wants the next (1) or the previous (-1) event
//   moved(from, to)        another time is shown
// It returns functions: load(svg) shows a picture, the first one or a later one of a live run; zoom(factor), pan(part), show(from, to),
// whole() for buttons; made() shows the time that the picture was made for; cursor(at) marks an instant; shown() is the time that is shown,
// as [from, to, made]; made says that the reader has not chosen it.
//
// A later picture also shows the range that it was made for. A range that the reader chose stays, unless it reached the end of the picture:
// then it follows the end.
function attachLanes(frame, tip, handlers) {
  const make = (name, attributes) => {
    const e = document.createElementNS("http://www.w3.org/2000/svg", name);
    for (const key in attributes) e.setAttribute(key, attributes[key]);
    return e;
  };
  let svg = null, gutter, right, begin, end, high, scaled, ticks, clip, patterns, texts, curves, tops, cursors;
  let from = 0, to = 0, width = 0, chosen = null, planned = 0, free = false, drag = null, pointer = null;

  function load(picture) {
    const later = to >= end ? +picture.dataset.end - end : 0;
    svg = picture;
    if (svg.parentElement !== frame) frame.replaceChildren(svg);
    gutter = +svg.dataset.gutter;
    right = +svg.dataset.right;
    begin = +svg.dataset.begin;
    end = +svg.dataset.end;
    high = svg.viewBox.baseVal.height;
    scaled = svg.querySelector(".scaled");
    ticks = svg.querySelector(".ticks");
    clip = svg.querySelector("clipPath rect");
    patterns = [...svg.querySelectorAll("pattern")];
    texts = [...svg.querySelectorAll(".pinned text")];
    tops = svg.querySelectorAll("text.top");
    curves = [...svg.querySelectorAll(".curve")].map(group => ({
      group,
      dots: (group.querySelector(".stale")?.getAttribute("d") || "").split("V")[0].split("L").slice(1).map(dot => dot.split(" ")).map(([at, y]) => [+at, -y]),
      limits: [...group.querySelectorAll(".allowed")].map(r => ["x", "width", "height"].map(name => +r.getAttribute(name))),
    }));
    cursors = {};
    for (const name of ["over", "chosen"]) {
      cursors[name] = make("line", {class: "cursor " + name, y1: 24, y2: high, visibility: "hidden"});
      svg.append(cursors[name]);
    }
    if (free) set(from + later, to + later);
    else [from, to] = [+svg.dataset.from, +svg.dataset.to];
    draw();
    if (pointer && !drag) point(document.elementFromPoint(pointer.x, pointer.y)); // the picture has moved on under it
  }

  const plot = () => width - gutter - right;
  const scale = () => plot() / (to - from);
  const x = at => gutter + (at - from) * scale();
  const instant = px => from + (px - gutter) / scale();
  const clamp = (n, low, most) => Math.min(Math.max(n, low), most);

  function draw() {
    planned = 0;
    if (!svg) return;
    width = Math.max(frame.clientWidth, gutter + right + 100);
    svg.setAttribute("viewBox", `0 0 ${width} ${high}`);
    clip.setAttribute("width", plot());
    scaled.setAttribute("transform", `matrix(${scale()} 0 0 1 ${gutter - from * scale()} 0)`);
    for (const p of patterns) p.setAttribute("patternTransform", `scale(${1 / scale()} 1)`);
    const pins = {};
    for (const t of texts) place(t, pins);
    curves.forEach(stretch);
    drawTicks();
    drawCursor("chosen", chosen);
    handlers.moved?.(from, to);
  }

  // stretch does for a curve what curve and top of draw_manager.go do.
  function stretch(curve, i) {
    let top = Math.max(1000, height(curve, from), height(curve, to));
    for (const [at, stale] of curve.dots) if (at > from && at < to) top = Math.max(top, stale);
    for (const [start, length, most] of curve.limits) if (start < to && start + length > from) top = Math.max(top, most);
    curve.group.setAttribute("transform", `translate(0 ${curve.group.dataset.foot}) scale(1 ${curve.group.dataset.room / top})`);
    tops[i].textContent = lasting(top);
  }

  // height is the height of a curve at an instant: milliseconds of staleness.
  function height({dots}, at) {
    const i = dots.findIndex(dot => dot[0] >= at);
    if (i < 1) return 0;
    const [[a, high], [b, low]] = [dots[i - 1], dots[i]];
    return high + (low - high) * (at - a) / (b - a);
  }

  // place does for a text what label and pin of canvas.go do. pins is the space occupied by pinned texts, by y coordinate.
  function place(t, pins) {
    const start = x(+t.dataset.t);
    if (t.dataset.u === undefined) {
      const long = t.textContent.length * 7;
      let left = start + 3 + long > width - right; // it would not end inside the picture
      let takes = left ? [start - 3 - long, start - 3] : [start + 3, start + 3 + long];
      if (takes[0] < gutter && start >= gutter) [left, takes] = [false, [gutter, gutter + long]];
      const others = pins[t.getAttribute("y")] ||= [];
      const hidden = others.some(other => takes[0] < other[1] && other[0] < takes[1]);
      if (!hidden) others.push(takes);
      t.setAttribute("x", left ? takes[1] : takes[0]);
      t.setAttribute("text-anchor", left ? "end" : "start");
      t.setAttribute("visibility", hidden ? "hidden" : "visible");
      return;
    }
    const left = Math.max(start, gutter), room = Math.min(x(+t.dataset.u), width - right) - left - 6;
    t.setAttribute("x", left + 3);
    t.textContent = fitting([...t.dataset.long], [...t.dataset.short], Math.floor(room / 6.3));
  }

  function fitting(long, short, most) {
    if (long.length <= most) return long.join("");
    if (most > Math.max(12, short.length)) return long.slice(0, most - 1).join("") + "…";
    return short.length <= most ? short.join("") : "";
  }

  const steps = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 15e3, 3e4, 6e4, 12e4, 3e5, 6e5, 9e5, 18e5, 36e5, 72e5, 144e5, 432e5, 864e5];

  function drawTicks() {
    const step = steps.find(s => s * scale() >= 72) || steps[steps.length - 1];
    ticks.replaceChildren();
    for (let at = Math.ceil(from / step) * step; at <= to; at += step) {
      ticks.append(make("path", {d: `M${x(at)} 22V${high - 16}`}));
      const label = make("text", {x: x(at), y: 16});
      label.textContent = tickLabel(at, step);
      ticks.append(label);
    }
  }

  function tickLabel(at, step) {
    const s = at / 1000, two = n => String(Math.floor(n)).padStart(2, "0");
    if (step < 1000) return s.toFixed(Math.ceil(3 - Math.log10(step) - 1e-9)) + "s";
    if (s < 60 && step < 60000) return s + "s";
    if (step < 60000) return Math.floor(s / 60) + ":" + two(s % 60);
    if (s < 3600) return Math.floor(s / 60) + "m";
    return Math.floor(s / 3600) + "h" + two((s % 3600) / 60) + "m";
  }

  function drawCursor(name, at) {
    const line = cursors[name], shown = at !== null && at >= from && at <= to;
    line.setAttribute("visibility", shown ? "visible" : "hidden");
    if (shown) for (const end of ["x1", "x2"]) line.setAttribute(end, x(at));
  }

  const plan = () => { planned = planned || requestAnimationFrame(draw); };

  // set shows a time range, clamped to the picture.
  function set(a, b) {
    const length = clamp(b - a, Math.min(10, end - begin), end - begin);
    from = clamp(a, begin, end - length);
    to = from + length;
  }
  function show(a, b) {
    if (!svg) return;
    free = true;
    set(a, b);
    plan();
  }
  function zoom(factor, around = (from + to) / 2) {
    const length = clamp((to - from) / factor, Math.min(10, end - begin), end - begin);
    const start = around - (around - from) * length / (to - from);
    show(start, start + length);
  }
  const pan = part => show(from + part * (to - from), to + part * (to - from));
  const whole = () => show(begin, end);
  function made() {
    show(+svg.dataset.from, +svg.dataset.to);
    free = false;
  }

  // cursor marks an instant, and moves the picture if it does not show it.
  function cursor(at) {
    chosen = at;
    if (at !== null && (at < from || at > to)) show(at - (to - from) / 2, at + (to - from) / 2);
    drawCursor("chosen", at);
  }

  const inside = px => px - svg.getBoundingClientRect().left;

  frame.addEventListener("wheel", e => {
    // Without a key, the wheel scrolls the page. A pinch on a trackpad arrives as the wheel with Ctrl.
    if (!svg || !e.ctrlKey && !e.metaKey) return;
    e.preventDefault();
    zoom(Math.exp(-e.deltaY / 400), clamp(instant(inside(e.clientX)), from, to));
  }, {passive: false});

  frame.addEventListener("pointerdown", e => {
    if (svg && e.button === 0) drag = {px: e.clientX, from, to, moved: false};
  });
  frame.addEventListener("pointermove", e => {
    if (!svg) return;
    pointer = {x: e.clientX, y: e.clientY};
    if (drag && Math.abs(e.clientX - drag.px) > 3) {
      drag.moved = true;
      frame.setPointerCapture(e.pointerId);
      const by = (drag.px - e.clientX) / scale();
      show(drag.from + by, drag.to + by);
      return;
    }
    point(e.target);
  });
  frame.addEventListener("pointerup", e => {
    const click = drag && !drag.moved;
    drag = null;
    if (!svg) return;
    const at = instant(inside(e.clientX));
    if (click && at >= from && at <= to) handlers.pick?.(at, e);
  });
  frame.addEventListener("pointercancel", () => { drag = null; });
  frame.addEventListener("pointerleave", () => {
    pointer = null;
    if (svg) point(null);
  });
  frame.addEventListener("dblclick", e => { if (svg) zoom(3, clamp(instant(inside(e.clientX)), from, to)); });

  // point shows the tip for the part of the picture under the pointer, which may be null.
  function point(part) {
    const at = part && pointer && frame.contains(part) ? instant(inside(pointer.x)) : NaN;
    tip.hidden = !(at >= from && at <= to);
    drawCursor("over", tip.hidden ? null : at);
    if (tip.hidden) return;
    const lines = [stamp(at) + (part.dataset.tip ? "  " + part.dataset.tip : "")];
    for (const c of curves) if (height(c, at) >= 1) lines.push(`${c.group.dataset.cluster}: the view is ${lasting(height(c, at))} stale`);
    tip.textContent = lines.concat(handlers.near?.(at) || []).join("\n");
    tip.style.left = Math.max(4, Math.min(pointer.x + 14, innerWidth - tip.offsetWidth - 8)) + "px";
    tip.style.top = (pointer.y + 18 + tip.offsetHeight > innerHeight ? pointer.y - tip.offsetHeight - 10 : pointer.y + 18) + "px";
  }

  const keys = {
    "+": () => zoom(1.5), "=": () => zoom(1.5), "-": () => zoom(1 / 1.5), "0": whole,
    ArrowLeft: () => pan(-0.2), ArrowRight: () => pan(0.2),
    Home: () => show(begin, begin + to - from), End: () => show(end - (to - from), end),
    n: () => handlers.step?.(1), p: () => handlers.step?.(-1),
  };
  frame.addEventListener("keydown", e => {
    if (!svg || e.target !== frame || e.ctrlKey || e.metaKey || e.altKey || !Object.hasOwn(keys, e.key)) return;
    e.preventDefault();
    keys[e.key]();
  });

  new ResizeObserver(plan).observe(frame);
  addEventListener("beforeprint", draw);
  return {load, zoom, pan, show, whole, made, cursor, shown: () => [from, to, !free]};
}

// stamp prints an instant, lasting a length of time. Both are in milliseconds.
const stamp = ms => (ms / 1000).toFixed(3) + "s";
const lasting = ms => ms < 1000 ? Math.round(ms) + "ms" :
  ms < 6e4 ? (ms / 1000).toFixed(2) + "s" : Math.floor(ms / 6e4) + "m" + Math.floor(ms / 1000 % 60) + "s";

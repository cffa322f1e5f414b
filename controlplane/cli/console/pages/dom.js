// Makes and updates elements. Strings always become text nodes: nothing here parses markup.

const SVG = 'http://www.w3.org/2000/svg';
const SHAPES = new Set(['svg', 'path', 'rect']);

const present = (children) =>
  children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false && child !== '');

// h('a.node.bad', {href}, 'text', element, [more]); the attributes may be left out. 'svg:a' is that element of SVG.
export function h(name, ...rest) {
  const [tag, ...classes] = name.split('.');
  const element = SHAPES.has(tag) || tag.startsWith('svg:') ?
    document.createElementNS(SVG, tag.replace('svg:', '')) : document.createElement(tag);
  if (classes.length > 0) element.setAttribute('class', classes.join(' '));
  const attributes = rest[0]?.constructor === Object ? rest.shift() : {};
  for (const [key, value] of Object.entries(attributes)) {
    if (value !== null && value !== undefined && value !== false) element.setAttribute(key, value);
  }
  element.append(...present(rest));
  return element;
}

function morph(old, next) {
  if (old.nodeName !== next.nodeName) {
    old.replaceWith(next);
  } else if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== next.data) old.data = next.data;
  } else if (!old.isEqualNode(next)) {
    for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
    for (const {name, value} of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    patch(old, ...next.childNodes);
  }
}

// Gives the element these children. Changes only what differs, so that focus, selection and scrolling stay.
export function patch(element, ...children) {
  const next = present(children).map((child) => (child instanceof Node ? child : new Text(child)));
  const old = [...element.childNodes];
  next.forEach((child, i) => (i < old.length ? morph(old[i], child) : element.append(child)));
  for (const child of old.slice(next.length)) child.remove();
}

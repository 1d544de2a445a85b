// Builds elements, and brings those of the page up to date.

// Names and errors come from other hosts. They are only ever text, without the characters that turn a text around.
const text = value => new Text(String(value).replace(/[\u202a-\u202e\u2066-\u2069]/g, c => '\\u' + c.charCodeAt(0).toString(16)));

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) if (value || value === 0) set(element, name, value);
  for (const child of children.flat(Infinity)) if (child || child === 0) element.append(child instanceof Node ? child : text(child));
  return element;
}

// The content security policy refuses the attribute style, but not the property.
function set(element, name, value) {
  if (name === 'style') element.style.cssText = value;
  else element.setAttribute(name, value);
}

// h('p.quiet', {title: 'x'}, 'text', child) returns an element. The attributes are optional, and empty children are left out.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  return fill(document.createElement(tag), { class: classes.join(' '), ...attributes }, children);
}

export const svg = (tag, attributes, ...children) => fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

// patch gives an element these children. It changes only what differs, so the focus and a selection stay.
export function patch(element, ...children) { patchChildren(element, h('div', children)); }

function patchChildren(old, wanted) {
  const ids = new Set([...wanted.children].map(child => child.id));
  for (const child of [...old.children]) if (child.id && !ids.has(child.id)) child.remove();
  let at = old.firstChild;
  for (const child of [...wanted.childNodes]) {
    if (at?.nodeName === child.nodeName && at.id === child.id) {
      patchNode(at, child);
      at = at.nextSibling;
    } else {
      old.insertBefore(child, at);
    }
  }
  while (at) {
    const next = at.nextSibling;
    at.remove();
    at = next;
  }
}

function patchNode(old, wanted) {
  if (old.isEqualNode(wanted)) return;
  if (old instanceof Text) {
    old.data = wanted.data;
    return;
  }
  for (const name of old.getAttributeNames()) if (!wanted.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of wanted.attributes) if (old.getAttribute(name) !== value) set(old, name, value);
  patchChildren(old, wanted);
}

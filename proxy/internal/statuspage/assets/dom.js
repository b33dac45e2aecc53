// Helpers that build elements. Text from the server is never parsed as HTML.

export const byId = id => document.getElementById(id);

// html builds an element from a name and classes, such as "p.note". It skips empty children.
export function html(selector, ...children) {
  const [name, ...classes] = selector.split("."), e = document.createElement(name);
  e.classList.add(...classes);
  e.append(...children.filter(Boolean));
  return e;
}

export function svg(name, attributes, ...children) {
  const e = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) e.setAttribute(key, value);
  e.append(...children);
  return e;
}

// fill gives parent these children. It keeps what has not changed, so that selected text stays selected.
export function fill(parent, children) {
  children.forEach((child, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(child);
    else if (old.cloneNode().isEqualNode(child.cloneNode())) fill(old, [...child.childNodes]);
    else old.replaceWith(child);
  });
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

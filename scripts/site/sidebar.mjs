import { isExternal, sourceOf, stagedPathOf } from './links.mjs'

/** A row of a table, or an item of a list with its indented lines. */
const ENTRY = /^(?:\||[-*] |\d+\. ).*(?:\n +\S.*)*/gm

const LINK = /\[([^\]]+)\]\(([^)#\s]+)(#[^)\s]*)?\)/g

/**
 * Derives the navigation from the index of the manual: a group for each `##` section, with the links of its
 * lists and tables. A page appears once, so that "next page" follows the index. A link to a whole page takes
 * precedence over one to a heading.
 * @throws Error if the index has no such section
 */
export function sidebarOf(index, indexPath) {
  const [, ...sections] = index.split(/^## /m)
  const links = sections.flatMap((section) =>
    [...(section.match(ENTRY) ?? []).join('\n').matchAll(LINK)]
      .filter(([, , target]) => !isExternal(target))
      .map(([, text, target, anchor]) => ({ section, text, anchor, source: sourceOf(indexPath, target) })),
  )
  const byPrecedence = [...links.filter(({ anchor }) => !anchor), ...links]
  const shown = links.filter((link) => byPrecedence.find(({ source }) => source === link.source) === link)
  if (shown.length === 0) throw new Error(`${indexPath} has no ## section with a list or table of links`)
  return sections
    .map((section, place) => ({
      text: labelOf(section.split('\n', 1)[0]),
      collapsed: place > 0,
      items: shown
        .filter((link) => link.section === section)
        .map(({ source, text }) => ({
          text: labelOf(text),
          link: `/${stagedPathOf(source).replace(/(index)?\.md$/, '')}`,
        })),
    }))
    .filter(({ items }) => items.length > 0)
}

/** Plain text as HTML. It begins with a capital, unless its first word is code or a name such as gRPC. */
function labelOf(markdown) {
  return markdown
    .replace(/^[a-z](?=[a-z-]*(?:[\s,]|$))/, (letter) => letter.toUpperCase())
    .replace(/[`*]/g, '')
    .replace(/[&<]/g, (sign) => `&#${sign.charCodeAt(0)};`)
    .replace(/\s+/g, ' ')
}

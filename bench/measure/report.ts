/** Builds a Markdown table with aligned columns, so that it is readable on a terminal too. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = head.map((title, column) =>
    Math.max(3, title.length, ...rows.map((row) => (row[column] ?? '').length)),
  )
  const line = (cells: readonly string[]) =>
    `| ${widths.map((width, column) => (cells[column] ?? '').padEnd(width)).join(' | ')} |`
  return [line(head), line(widths.map((width) => '-'.repeat(width))), ...rows.map(line)].join('\n')
}

/**
 * Replaces the text between the comments `<!-- bench:NAME -->` and `<!-- /bench:NAME -->` of a
 * document.
 * @throws RangeError if the document lacks them
 */
export function replaceSection(document: string, name: string, content: string): string {
  const [from, to] = boundsOf(document, name)
  return `${document.slice(0, from)}\n${content.trim()}\n${document.slice(to)}`
}

/** Returns the text that `replaceSection` would replace. */
export function sectionOf(document: string, name: string): string {
  return document.slice(...boundsOf(document, name)).trim()
}

function boundsOf(document: string, name: string): [from: number, to: number] {
  const [opening, closing] = [`<!-- bench:${name} -->`, `<!-- /bench:${name} -->`]
  const from = document.indexOf(opening)
  const to = document.indexOf(closing, from)
  if (from < 0 || to < 0) throw new RangeError(`the document has no ${opening} ... ${closing}`)
  return [from + opening.length, to]
}

/** Prints progress to standard error. Standard output is for the report only. */
export function logProgress(line: string): void {
  process.stderr.write(`${line}\n`)
}

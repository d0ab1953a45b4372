import {
  type Document,
  isMap,
  isNode,
  isScalar,
  isSeq,
  type Node,
  Scalar,
  visit,
  YAMLMap,
  YAMLSeq,
} from 'yaml'
import type { PlainAccount } from '../auth/plain-accounts.ts'

/** Texts that each parser of YAML reads as texts. RocketMQ's would read `0123` as a number. */
const PLAIN_TEXT = /^(?!(true|false|yes|no|on|off|null)$)[A-Za-z][\w|=.-]*$/i

/** Adds an account to the document of plain_acl.yml. */
export function addAccount(document: Document, account: PlainAccount): void {
  const entry = new YAMLMap()
  for (const [key, value] of Object.entries(account)) entry.set(key, nodeOf(value, undefined))
  const accounts = document.get('accounts')
  if (isSeq(accounts)) accounts.add(entry)
  else document.set('accounts', Object.assign(new YAMLSeq(), { items: [entry] }))
}

/** Changes only the values that differ, so that comments and the form of the others stay. */
export function changeAccount(
  document: Document,
  index: number,
  { before, after }: { readonly before: PlainAccount; readonly after: PlainAccount },
): void {
  const entry = detached(document, index)
  if (!isMap(entry)) return
  for (const key of Object.keys(after) as (keyof PlainAccount)[])
    if (JSON.stringify(before[key]) !== JSON.stringify(after[key]))
      entry.set(key, nodeOf(after[key], entry.get(key, true)))
}

export function deleteAccount(document: Document, index: number): void {
  if (detached(document, index)) document.deleteIn(['accounts', index])
}

/** The text of a changed document. */
export function textOf(document: Document): string {
  const used = new Set<string>()
  visit(document, { Alias: (_, { source }) => void used.add(source) })
  // the reader refuses these, as they are mostly secrets that begin with &
  visit(document, {
    Scalar: (_, node) => {
      if (!used.has(node.anchor ?? '')) delete node.anchor
    },
  })
  return document.toString({ lineWidth: 0 })
}

/** Returns an account after replacing all aliases of its values by copies, so that no other one changes. */
function detached(document: Document, index: number): Node | undefined {
  const accounts = document.get('accounts')
  const entry = isSeq(accounts) ? accounts.items[index] : undefined
  if (!isNode(entry)) return undefined
  const anchored = new Set<Node>()
  visit(entry, { Value: (_, node) => void (node.anchor && anchored.add(node)) })
  if (anchored.size === 0) return entry
  visit(document, {
    Alias: (_, alias) => {
      const target = alias.resolve(document)
      if (!target || !anchored.has(target)) return undefined
      const copy = target.clone() as typeof target
      visit(copy, { Value: (_key, node) => void delete node.anchor })
      return withCommentsOf(alias, copy)
    },
  })
  return entry
}

/** A node for a value, with the comments of the one that it replaces. Those of a list stay with their names. */
function nodeOf(value: PlainAccount[keyof PlainAccount], old: unknown): Node {
  if (typeof value === 'object') {
    const nameOf = (line: unknown): string | undefined => String(line).split('=')[0]?.trim()
    const olds = new Map(
      (isSeq(old) ? old.items : []).filter(isScalar).map((item) => [nameOf(item.value), item]),
    )
    const list = new YAMLSeq()
    list.items = value.map((line) => nodeOf(line, olds.get(nameOf(line))))
    return withCommentsOf(old, list)
  }
  const scalar = new Scalar(String(value))
  if (typeof value === 'string' && !PLAIN_TEXT.test(value)) scalar.type = 'QUOTE_DOUBLE'
  return withCommentsOf(old, scalar)
}

function withCommentsOf(old: unknown, node: Node): Node {
  if (!isNode(old)) return node
  return Object.assign(node, { comment: old.comment ?? null, commentBefore: old.commentBefore ?? null })
}

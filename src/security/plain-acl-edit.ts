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

/** Strings that every YAML parser reads as strings without quotes. RocketMQ's parser would read `0123` as a number. */
const PLAIN_TEXT = /^(?!(true|false|yes|no|on|off|null)$)[A-Za-z][\w|=.-]*$/i

/** Adds an account to the document of plain_acl.yml. */
export function addAccount(document: Document, account: PlainAccount): void {
  const entry = new YAMLMap()
  for (const [key, value] of Object.entries(account)) entry.set(key, nodeOf(value, undefined))
  const accounts = document.get('accounts')
  if (isSeq(accounts)) accounts.add(entry)
  else document.set('accounts', Object.assign(new YAMLSeq(), { items: [entry] }))
}

/** Updates only an account's changed values, so that comments and the formatting of the rest are preserved. */
export function changeAccount(
  document: Document,
  index: number,
  { before, after }: { readonly before: PlainAccount; readonly after: PlainAccount },
): void {
  const entry = unaliasAccount(document, index)
  if (!isMap(entry)) return
  for (const key of Object.keys(after) as (keyof PlainAccount)[])
    if (JSON.stringify(before[key]) !== JSON.stringify(after[key]))
      entry.set(key, nodeOf(after[key], entry.get(key, true)))
}

export function deleteAccount(document: Document, index: number): void {
  if (unaliasAccount(document, index)) document.deleteIn(['accounts', index])
}

/** Serializes an edited YAML document. */
export function textOf(document: Document): string {
  const used = new Set<string>()
  visit(document, { Alias: (_, { source }) => void used.add(source) })
  // Remove unused anchors: the YAML reader refuses them, as they are usually secrets that begin with `&`.
  visit(document, {
    Scalar: (_, node) => {
      if (!used.has(node.anchor ?? '')) delete node.anchor
    },
  })
  return document.toString({ lineWidth: 0 })
}

/**
 * Returns an account's node after replacing all aliases to it with copies, so that editing it changes no other account.
 */
function unaliasAccount(document: Document, index: number): Node | undefined {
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

/**
 * Creates a YAML node that keeps the comments of the node it replaces. In a list, comments follow their item's name.
 */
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

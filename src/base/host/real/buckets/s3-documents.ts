import type { ListedObject } from '../../../bucket.ts'
import type { S3Packages, XmlNode } from './s3-packages.ts'
import { S3Problem } from './s3-problems.ts'

/** A page of ListObjectsV2, with whole keys. */
export interface Page {
  readonly objects: readonly ListedObject[]
  readonly prefixes: readonly string[]
  /** Continuation token for the next page. Empty on the last page. */
  readonly token: string
}

/** Parses an XML response. Undefined if it is empty or blank: S3 sends spaces while it works. */
export function documentOf(content: Buffer, { parseXml }: S3Packages): XmlNode | undefined {
  const text = content.toString().trim()
  try {
    return text === '' ? undefined : parseXml(text).root
  } catch {
    // Drop the parser's error, which may quote a secret token. Callers reject the empty document instead.
    return {}
  }
}

export function textOf(node: XmlNode | undefined, name: string): string {
  return node?.children?.find((child) => child.name === name)?.text ?? ''
}

/** @throws S3Problem */
export function pageOf(document: XmlNode): Page {
  const all = (name: string): XmlNode[] => document.children?.filter((child) => child.name === name) ?? []
  const objects = all('Contents').map((node) => ({
    key: textOf(node, 'Key'),
    bytes: Number.parseInt(textOf(node, 'Size'), 10),
  }))
  const isTruncated = textOf(document, 'IsTruncated') === 'true'
  const token = isTruncated ? textOf(document, 'NextContinuationToken') : ''
  if ((isTruncated && token === '') || !objects.every(({ key, bytes }) => key !== '' && bytes >= 0))
    throw new S3Problem('the server returns an incomplete listing. It must support ListObjectsV2')
  return { objects, prefixes: all('CommonPrefixes').map((node) => textOf(node, 'Prefix')), token }
}

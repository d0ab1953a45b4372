// Helpers that build audit log items. The results in a response have the same order as the request's items.

import { storedGroupOf, storedTopicOf } from '../../model/names.ts'
import { ErrorCode } from '../codec/error-code.ts'

/** One item of a Kafka call, such as a topic or an ACL, with its outcome for the audit log. */
export interface AuditItem {
  /** The affected resources with their stored names, such as `Topic:orders`. */
  readonly subjects: readonly string[]
  readonly errorCode: number | undefined
  /** Details of the change. Logged only after a success, because a refused value may be a secret. */
  readonly details?: readonly string[]
}

export interface ItemResult {
  readonly errorCode?: number | undefined
}

interface TopicResult {
  readonly name?: string | undefined
  readonly partitions?: readonly ItemResult[] | undefined
}

interface Config {
  readonly name: string
  readonly value: string | null
}

/** Formats a setting change as `name=value`, or `-name` for a deletion. @param sign `+=` or `-=` for a list */
export function configText({ name, value }: Config, sign = '='): string {
  return value === null ? `-${name}` : name + sign + value
}

export function offsetsText(
  partitions: readonly { readonly partition: number; readonly offset: number | bigint }[],
): string {
  return `offsets=${partitions.map(({ offset, partition }) => `${partition}:${offset}`).join()}`
}

/** A topic's error code for the audit log. The topic counts as changed if any partition succeeded. */
export function topicErrorCodeOf({ partitions = [] }: TopicResult = {}): number | undefined {
  return partitions.every(({ errorCode }) => errorCode) ? partitions[0]?.errorCode : ErrorCode.NONE
}

export function topicSubject(name: string): string {
  return `Topic:${storedTopicOf(name) ?? '?'}`
}

export function groupSubject(groupId: string): string {
  return `Group:${storedGroupOf(groupId) ?? '?'}`
}

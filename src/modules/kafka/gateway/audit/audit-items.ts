// The parts of audit entries. The results of a response are in the order of its request.

import { storedGroupOf, storedTopicOf } from '../../model/names.ts'
import { ErrorCode } from '../codec/error-code.ts'

/** A part of a call, with its outcome. */
export interface AuditItem {
  /** `Topic:orders`, with the stored name. */
  readonly subjects: readonly string[]
  readonly errorCode: number | undefined
  /** Shown only after a success: a value that is refused may be a secret. */
  readonly details?: readonly string[]
}

export interface Result {
  readonly errorCode?: number | undefined
}

interface TopicResult {
  readonly name?: string | undefined
  readonly partitions?: readonly Result[] | undefined
}

interface Config {
  readonly name: string
  readonly value: string | null
}

/** @param sign `+=` or `-=` for a change of a list */
export function configText({ name, value }: Config, sign = '='): string {
  return value === null ? `-${name}` : name + sign + value
}

export function offsetsText(
  partitions: readonly { readonly partition: number; readonly offset: number | bigint }[],
): string {
  return `offsets=${partitions.map(({ offset, partition }) => `${partition}:${offset}`).join()}`
}

/** A topic of which one partition has changed counts as changed. */
export function errorIn({ partitions = [] }: TopicResult = {}): number | undefined {
  return partitions.every(({ errorCode }) => errorCode) ? partitions[0]?.errorCode : ErrorCode.NONE
}

export function topicSubject(name: string): string {
  return `Topic:${storedTopicOf(name) ?? '?'}`
}

export function groupSubject(groupId: string): string {
  return `Group:${storedGroupOf(groupId) ?? '?'}`
}

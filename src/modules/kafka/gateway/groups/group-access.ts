import { groupAccess, topicAccess } from '../../../../auth/accesses.ts'
import type { Action } from '../../../../auth/policy.ts'
import { GROUP_LENGTH_MAX, isSystemGroup } from '../../../../protocol/model/names.ts'
import { storedGroupOf } from '../../model/names.ts'
import { AclOperation, type OperationTable, operationsIn } from '../authorized-operations.ts'
import type { KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { type ErrorFields, Refusal } from '../refusal.ts'

/** The policy actions that allow a user to see a group or its offsets. */
export const READ_ACTIONS: readonly Action[] = ['Get', 'Sub', 'List']

const GROUP_OPERATIONS: OperationTable = [
  [AclOperation.READ, ['Sub']],
  [AclOperation.DELETE, ['Delete']],
  [AclOperation.DESCRIBE, READ_ACTIONS],
]

/** Returns Kafka's `authorizedOperations` bit field: what the caller may do with a consumer group. */
export function groupOperationsOf(caller: KafkaCaller, name: string): number {
  return operationsIn(GROUP_OPERATIONS, (anyOf) => caller.mayDo(groupAccess(name, anyOf), true))
}

/** Returns the stored name of a group, or why the caller cannot use it. */
export function findGroup(
  caller: KafkaCaller,
  groupId: string,
  anyOf: readonly Action[],
): string | ErrorFields {
  const name = storedGroupOf(groupId)
  if (name === undefined || isSystemGroup(name)) {
    const errorMessage = `a group id must have 1 to ${GROUP_LENGTH_MAX} characters, and not be one of RocketMQ's system groups`
    return { errorCode: ErrorCode.INVALID_GROUP_ID, errorMessage }
  }
  if (caller.mayDo(groupAccess(name, anyOf))) return name
  return {
    errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED,
    errorMessage: `no permission for group ${groupId}`,
  }
}

/**
 * Returns the stored name of a group.
 * @throws Refusal if the caller cannot use the group
 */
export function requireGroup(caller: KafkaCaller, groupId: string, anyOf: readonly Action[]): string {
  const found = findGroup(caller, groupId, anyOf)
  if (typeof found === 'string') return found
  throw new Refusal(found.errorCode, found.errorMessage)
}

/** @throws Refusal unless the caller may see all these topics, which a group subscribes to */
export function requireTopicsVisible(caller: KafkaCaller, topics: Iterable<string>): void {
  for (const stored of topics)
    if (!caller.mayDo(topicAccess(stored, READ_ACTIONS)))
      throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'no permission for a topic of the group')
}

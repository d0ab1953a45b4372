import type { HeaderScan } from '../../../protocol/frame/header-scan.ts'
import { commandOf } from '../../../protocol/frame/remoting-command.ts'
import { RequestCode, type RequestCodeName } from '../../../protocol/frame/request-code.ts'
import { PullSysFlag } from '../../../protocol/message/sys-flag.ts'

export const ONEWAY_FLAG = 2

/** How a member of a Raft group treats a request. */
export type RequestKind =
  /** About the member itself: it responds, whatever its role is. */
  | 'own'
  /** The response of the leader follows the commit of the message. */
  | 'send'
  /** The leader returns committed messages only, maybe after a long wait. */
  | 'poll'
  /** The response comes at any time, and reports changes of tables. */
  | 'pop'
  /** Everything else. The response reports a table, or a change of one. */
  | 'table'

const names: Readonly<Record<Exclude<RequestKind, 'table'>, readonly RequestCodeName[]>> = {
  own: [
    'GET_BROKER_RUNTIME_INFO',
    'GET_BROKER_CONFIG',
    'GET_BROKER_MEMBER_GROUP',
    'GET_BROKER_HA_STATUS',
    'TERN_GET_REPLICATION',
    'TERN_GET_ALERTS',
    'TERN_TEST_ALERT',
    'TERN_GET_AUDIT_LOG',
    'TERN_GET_LEADER_CHANGES',
    'CLEAN_EXPIRED_CONSUMEQUEUE',
    'DELETE_EXPIRED_COMMITLOG',
    'VIEW_BROKER_STATS_DATA',
    'UPDATE_AND_CREATE_ACL_CONFIG',
    'DELETE_ACL_CONFIG',
    'UPDATE_GLOBAL_WHITE_ADDRS_CONFIG',
    'GET_BROKER_CLUSTER_ACL_INFO',
    'GET_BROKER_CLUSTER_ACL_CONFIG',
  ],
  send: ['SEND_MESSAGE', 'SEND_MESSAGE_V2', 'SEND_BATCH_MESSAGE'],
  poll: ['PULL_MESSAGE', 'LITE_PULL_MESSAGE', 'NOTIFICATION'],
  pop: ['POP_MESSAGE', 'ACK_MESSAGE', 'BATCH_ACK_MESSAGE', 'CHANGE_MESSAGE_INVISIBLETIME'],
}

const kinds = new Map<number, RequestKind>(
  Object.entries(names).flatMap(([kind, list]) =>
    list.map((name) => [RequestCode[name], kind as RequestKind] as const),
  ),
)

export function kindOf(code: number): RequestKind {
  return kinds.get(code) ?? 'table'
}

/** Whether the leader may hold the request until messages arrive. */
export function isLongPoll(code: number): boolean {
  return code === RequestCode.POP_MESSAGE || kindOf(code) === 'poll'
}

/** Whether a request commits an offset, and its client does not wait for that. */
export function hasPassingCommit(header: HeaderScan): boolean {
  const { code, isOneway } = header
  if (code === RequestCode.UPDATE_CONSUMER_OFFSET) return isOneway
  if (code !== RequestCode.PULL_MESSAGE && code !== RequestCode.LITE_PULL_MESSAGE) return false
  return (Number(commandOf(header, Buffer.alloc(0)).extFields.sysFlag) & PullSysFlag.COMMIT_OFFSET) !== 0
}

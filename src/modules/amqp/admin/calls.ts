// Most calls admit any user, because their handlers check the virtual host's permissions.

import { adminCalls } from '../../../auth/requests/admin-call.ts'
import { asChange, asQuery } from '../../../auth/requests/declaration.ts'
import { anyUser, onCluster } from '../../../auth/requests/rights.ts'

const QUERY = asQuery(anyUser, { audit: 'lookups' })
const READ = asQuery(anyUser, { audit: 'reads', atSlave: 'change' })
const CHANGE = asChange(anyUser)

/** The admin requests for virtual hosts (docs/protocol/requests.md#virtual-hosts). */
export const amqpCalls = adminCalls({
  TERN_LIST_VHOSTS: [31_100, QUERY],
  TERN_LOCATE_VHOST: [31_270, QUERY],
  TERN_CREATE_VHOST: [31_101, CHANGE],
  TERN_DELETE_VHOST: [31_102, CHANGE],
  TERN_LIST_QUEUES: [31_103, QUERY],
  TERN_GET_QUEUE: [31_104, QUERY],
  TERN_GET_QUEUE_TREND: [31_049, asQuery(anyUser, { audit: 'lookups', atMember: 'own' })],
  TERN_LIST_QUEUE_CONSUMERS: [31_105, QUERY],
  TERN_CREATE_QUEUE: [31_106, CHANGE],
  TERN_DELETE_QUEUE: [31_107, { ...CHANGE, deletedField: 'messages' }],
  TERN_PURGE_QUEUE: [31_108, { ...CHANGE, deletedField: 'messages' }],
  TERN_MOVE_QUEUE: [31_120, CHANGE],
  TERN_TRANSFER_QUEUE: [31_124, CHANGE],
  TERN_BROWSE_QUEUE: [31_109, READ],
  TERN_SCAN_QUEUE: [31_125, READ],
  TERN_COUNT_DEAD_LETTERS: [31_126, QUERY],
  TERN_PREVIEW_DEAD_LETTERS: [31_127, READ],
  TERN_REDRIVE_DEAD_LETTERS: [31_128, CHANGE],
  TERN_DELETE_DEAD_LETTERS: [31_129, { ...CHANGE, deletedField: 'messages' }],
  TERN_PUBLISH: [31_110, asChange(anyUser, { hasLargeBody: true })],
  TERN_LIST_EXCHANGES: [31_111, QUERY],
  TERN_GET_EXCHANGE: [31_112, QUERY],
  TERN_CREATE_EXCHANGE: [31_113, CHANGE],
  TERN_DELETE_EXCHANGE: [31_114, CHANGE],
  TERN_LIST_BINDINGS: [31_115, QUERY],
  TERN_CREATE_BINDING: [31_116, CHANGE],
  TERN_DELETE_BINDING: [31_117, CHANGE],
  TERN_LIST_DEFINITIONS: [31_160, asQuery(onCluster('Get'), { audit: 'lookups' })],
  TERN_PUT_DEFINITION: [31_161, asChange(onCluster('Update'))],
  TERN_DELETE_DEFINITION: [31_162, asChange(onCluster('Update'))],
  TERN_REPORT_QUEUES: [31_118, asQuery(onCluster('Get'))],
})

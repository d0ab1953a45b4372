import { adminCalls } from '../../../auth/requests/admin-call.ts'
import { asChange, asQuery } from '../../../auth/requests/declaration.ts'
import { anyUser, onCluster } from '../../../auth/requests/rights.ts'

const QUERY = asQuery(onCluster('Get'))
const INSPECT = asQuery(onCluster('Get'), { audit: 'lookups', atSlave: 'change' })
const CHANGE = asChange(onCluster('Update'))
// Any user may send these requests, because the handler checks the permission for each MQTT topic name.
const READ = asQuery(anyUser, { audit: 'reads', atSlave: 'change' })

/** The admin requests about MQTT sessions and messages (docs/protocol/requests.md#mqtt-sessions). */
export const sessionCalls = adminCalls({
  TERN_REPORT_SESSIONS: [31_130, asQuery(onCluster('Get'))],
  TERN_LIST_SESSIONS: [31_131, INSPECT],
  TERN_GET_SESSION: [31_132, INSPECT],
  TERN_LIST_SESSION_FILTERS: [31_133, INSPECT],
  TERN_LIST_SHARED_FILTERS: [31_134, INSPECT],
  TERN_DISCONNECT_SESSION: [31_135, CHANGE],
  TERN_DELETE_SESSION: [31_136, CHANGE],
  TERN_LIST_RETAINED_BRANCHES: [31_137, { ...READ, audit: 'lookups' }],
  TERN_LIST_RETAINED: [31_138, READ],
  TERN_DELETE_RETAINED: [31_139, asChange(anyUser)],
  TERN_TAIL_FILTER: [31_140, READ],
  TERN_PUBLISH_TO_SESSIONS: [31_141, asChange(anyUser, { hasLargeBody: true })],
})

/** The requests of `ternmq device` (docs/protocol/requests.md#devices). */
export const deviceCalls = adminCalls({
  TERN_LIST_DEVICE_USERS: [31_150, QUERY],
  TERN_SET_DEVICE_PASSWORD: [31_151, CHANGE],
  TERN_DELETE_DEVICE_USER: [31_152, CHANGE],
  TERN_LIST_DEVICE_RULES: [31_153, QUERY],
  TERN_ADD_DEVICE_RULE: [31_154, CHANGE],
  TERN_DELETE_DEVICE_RULE: [31_155, CHANGE],
  TERN_TEST_DEVICE: [31_156, QUERY],
  TERN_IMPORT_DEVICES: [31_157, asChange(onCluster('Update'), { hasLargeBody: true })],
})

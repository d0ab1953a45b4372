// Compares the audit log of TernMQ with the sub-commands that mqadmin has run.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { projectDir } from './places.mjs'

/** Sub-commands that must have an entry, by a part of the name of their request. */
const logged = {
  CREATE_TOPIC: ['updateTopic', 'updateTopicList', 'updateTopicPerm'],
  DELETE_TOPIC: ['deleteTopic'],
  SUBSCRIPTIONGROUP: ['updateSubGroup', 'updateSubGroupList', 'deleteSubGroup'],
  SET_MESSAGE_REQUEST_MODE: ['setConsumeMode'],
  RESET_OFFSET: ['resetOffsetByTime', 'skipAccumulatedMessage'],
  UPDATE_CONSUMER_OFFSET: ['cloneGroupOffset'],
  VIEW_MESSAGE_BY_ID: ['queryMsgById'],
  QUERY_MESSAGE: ['queryMsgByKey', 'queryMsgByUniqueKey', 'queryMsgTraceById'],
  PULL_MESSAGE: ['queryMsgByOffset', 'printMsg', 'printMsgByQueue', 'consumeMessage'],
  SEND_MESSAGE: ['sendMessage', 'sendMsgStatus', 'checkMsgSendRT', 'clusterRT'],
  _CONFIG: ['updateBrokerConfig', 'updateNamesrvConfig', 'updateKvConfig', 'deleteKvConfig'],
  WRITE_PERM: ['wipeWritePerm', 'addWritePerm'],
  _USER: ['createUser', 'updateUser', 'deleteUser'],
  _ACL: ['createAcl', 'updateAcl', 'deleteAcl', 'copyAcl', 'updateAclConfig', 'deleteAclConfig'],
}

/** Sub-commands that must cause none. */
const unlogged = ['topicList', 'topicStatus', 'consumerProgress', 'statsAll', 'clusterList', 'listUser']

/**
 * @param runs the sub-commands so far: `{ name, fromMs, toMs }`
 * @returns a line for each fault
 */
export async function auditFaults({ namesrv, runs, signer }) {
  const entries = await entriesOf(namesrv, signer)
  const during = (name, isIn) =>
    entries.filter((entry) => runs.some((run) => run.name === name && isIn(entry, run)))
  const missing = Object.entries(logged).flatMap(([part, names]) =>
    names
      .filter((name) => runs.some((run) => run.name === name))
      .filter((name) => !during(name, overlaps).some(({ request }) => request.includes(part)))
      .map((name) => `${name} has no entry ${part}`),
  )
  const ofApplications = entries.filter((entry) => !runs.some((run) => overlaps(entry, run)))
  const surplus = [...ofApplications, ...unlogged.flatMap((name) => during(name, beginsIn))]
  const wrong = entries.filter(
    ({ address, details, user }) => !address || user !== signer?.accessKey || /secret-\d/.test(details),
  )
  return [
    ...missing,
    ...surplus.map(({ request, subject }) => `${request} ${subject} must have no entry`),
    ...wrong.map((entry) => `wrong entry ${JSON.stringify(entry)}`),
  ]
}

function overlaps({ atMs, lastMs }, { fromMs, toMs }) {
  return atMs <= toMs && lastMs >= fromMs
}

function beginsIn({ atMs }, { fromMs, toMs }) {
  return atMs > fromMs && atMs < toMs
}

async function entriesOf(namesrv, signer) {
  const args = [join(projectDir, 'dist/program/main.js'), 'broker', 'audit', '--max', '10000', '--json']
  const credentials = signer && { TERNMQ_ACCESS_KEY: signer.accessKey, TERNMQ_SECRET_KEY: signer.secretKey }
  const env = { ...process.env, ...credentials, NAMESRV_ADDR: namesrv }
  const { stdout } = await promisify(execFile)(process.execPath, args, { env, maxBuffer: 64 * 1024 * 1024 })
  return JSON.parse(stdout)
}

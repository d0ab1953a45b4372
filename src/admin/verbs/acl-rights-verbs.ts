import { POLICY_TYPES } from '../../auth/policy.ts'
import { isSameResource } from '../../auth/resource.ts'
import { expandVhost } from '../../auth/vhost-policies.ts'
import { ALL_RIGHTS, RequestCode } from '../../protocol/frame/request-code.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import { type JsonFields, readText } from '../../protocol/json/json-fields.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import { type BrokerAddress, type Cluster, isForbidden } from '../cluster/cluster.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'
import { deletion } from '../deletion.ts'
import { listOption, oneOf, required, splitCommaList, text } from '../option.ts'
import { changeUsers, USER_MISSING_ERROR } from '../users/change-users.ts'
import { nothingRemoved } from '../users/repeated-change.ts'
import { weakDenials } from '../users/weak-denials.ts'
import { type Done, done, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { brokerFlags, serverOptions } from './acl-common.ts'
import { type AclGrantInput, keptDefaultWarnings, replacementWarnings } from './replaced-policies.ts'
import { brokerOptions } from './selection.ts'

const subjectOption = required('subject', 'user or role, as User:name or Role:name')

const rightsOptions = {
  subject: subjectOption,
  resources: required(
    'resources',
    'resources such as Topic:orders*,Group:billing,Queue:jobs,Vhost:shop,Mqtt:home/# joined by commas',
  ),
  actions: required('actions', 'Pub, Sub, All, Create, Update, Delete, Get, List joined by commas'),
  decision: oneOf(
    'Allow',
    ['Allow', 'Deny'],
    'of the policies that name an action, that of the most specific resource decides',
  ),
  sourceIps: listOption(',', 'addresses', 'only for these addresses or CIDR ranges, joined by commas'),
  ...serverOptions,
}

const aclFlags = {
  ...brokerFlags,
  's,subject': 'subject',
  'r,resources': 'resources',
  'a,actions': 'actions',
  'd,decision': 'decision',
  'i,sourceIp': 'sourceIps',
} as const

/** Defines a command that sets a user's permissions for some resources. */
function rightsVerb(
  name: string,
  about: string,
  { code, mqadmin, tool }: { code: number; mqadmin: string; tool: string },
): Verb {
  return verb('acl', name, {
    about,
    options: rightsOptions,
    positional: ['subject', 'resources', 'actions'],
    mqadmin: { name: mqadmin, flags: aclFlags },
    api: { changes: true, record: 'ChangedUser', present: { words: 'acl list' } },
    mcp: { about: tool },
    run: (context, input) => putRights(context, input, code),
  })
}

export async function putRights(context: VerbContext, given: AclGrantInput, code: number): Promise<Done> {
  const { cluster, warn } = context
  const { subject } = given
  const resources = splitCommaList(given.resources).flatMap(expandVhost)
  const input = { ...given, resources: resources.join() }
  const isChange = code === RequestCode.AUTH_UPDATE_ACL
  /** The former permissions of each changed master. */
  const before: (Row[] | undefined)[] = []
  const held = (): Row[] | undefined =>
    before.includes(undefined) ? undefined : before.flatMap((rows) => rows ?? [])
  const weak = new Set<string>()
  const make = async (server: BrokerAddress, isMaster: boolean): Promise<boolean> => {
    const former = isMaster ? await currentRights(cluster, server, subject).catch(ignoreForbidden) : undefined
    await cluster.broker(server.address, code, { subject }, fastJsonBytes(aclOf(input)))
    if (!isMaster) return true
    before.push(former)
    for (const text of deviceDenials(former ?? [], resources)) weak.add(text)
    for (const { finding, resources: involved, todo } of await weakDenials(cluster, server.address, subject))
      if (involved.some((one) => resources.some((other) => isSameResource(one, other))))
        weak.add(`${finding}. If that is not intended, ${todo}`)
    return true
  }
  const username = subject.replace(/^User:/i, '')
  // Warn of replaced policies even if the change fails on a server, as a second run could no longer list them.
  const { brokers, names } = await changeUsers(context, input, { username, applyTo: make }).finally(() => {
    const replaced = isChange
      ? []
      : held()?.filter((right) => resources.some((each) => isForResource(right, each)))
    const defaults = held()?.filter((right) =>
      resources.some((each) => isForResource(right, each, 'Default')),
    )
    for (const text of [...replacementWarnings(replaced, input, before.length), ...weak]) warn(text)
    for (const text of keptDefaultWarnings(defaults ?? [], input)) warn(text)
  })
  const added = resources.filter((each) => isChange && held()?.every((right) => !isForResource(right, each)))
  return done(`${changeText(input, added)} on ${names}.`, { brokers })
}

/** Returns a warning for each deny rule for devices that wins over these grants. `acl revoke` can have added it. */
function deviceDenials(held: readonly Row[], resources: readonly string[]): string[] {
  if (!resources.some((each) => /^(mqtt|exchange):/i.test(each))) return []
  return held
    .filter(({ decision, policy }) => policy === 'Device' && decision === 'Deny')
    .map(
      ({ resource, subject }) =>
        `a rule for devices still denies ${resource} to ${subject}, also in amq.topic. ternmq device delete-rule removes it`,
    )
}

function changeText({ resources, subject }: AclGrantInput, added: readonly string[]): string {
  const changed = `Changed the permissions of ${subject}`
  if (added.length === 0) return changed
  const addition = `new permissions for ${added.join(', ')}`
  return added.length === splitCommaList(resources).length
    ? `Found nothing to change, and gave ${subject} ${addition}`
    : `${changed}, and added ${addition}`
}

/** Ignores a denied read, because a caller may be allowed to change permissions but not to read them. */
function ignoreForbidden(error: unknown): undefined {
  if (!isForbidden(error)) throw error
}

async function currentRights(
  cluster: Cluster,
  { address, brokerName }: BrokerAddress,
  subject: string,
): Promise<Row[]> {
  const { body } = await cluster.broker(address, RequestCode.AUTH_GET_ACL, { subject, [ALL_RIGHTS]: true })
  return objectsOf(body, 'rights').flatMap((acl) => rightsOf(acl, brokerName))
}

const grant = rightsVerb(
  'grant',
  'allow or deny a user actions on resources, instead of its former policy for each of them',
  {
    code: RequestCode.AUTH_CREATE_ACL,
    tool: 'Allows or denies a user actions on resources.',
    mqadmin: 'createAcl',
  },
)

const change = rightsVerb('change', 'change the permissions of a user for these resources', {
  code: RequestCode.AUTH_UPDATE_ACL,
  mqadmin: 'updateAcl',
  tool: 'Replaces the permissions of a user for these resources.',
})

const revoke = deletion('acl', 'revoke', {
  about: "remove a user's permissions for one resource, or all of them",
  options: {
    subject: subjectOption,
    resource: text('resource', 'such as Topic:orders (default: all)'),
    ...serverOptions,
  },
  positional: ['subject'],
  destroys: (input) => input.subject,
  isMissing: ({ message }) => USER_MISSING_ERROR.test(message),
  effect: ({ subject, resource }) =>
    `This removes ${resource === undefined ? 'all permissions' : `the permissions for ${resource}`} of ${subject}.`,
  mqadmin: {
    name: 'deleteAcl',
    flags: { ...brokerFlags, 's,subject': 'subject', 'r,resources': 'resource' },
  },
  api: { changes: true, record: 'ChangedUser', present: { words: 'acl list' } },
  mcp: { about: 'Removes the permissions of a user for one resource, or all of them.' },
  async run(context, input) {
    const { cluster } = context
    const { resource, subject } = input
    const kept = new Set<string>()
    let hadRules = false
    const { brokers, names } = await changeUsers(context, input, {
      username: subject.replace(/^User:/i, ''),
      isRemoval: true,
      async applyTo(server) {
        const held = await currentRights(cluster, server, subject)
        for (const { policy } of held.filter(
          (right) => right.resource === resource && !POLICY_TYPES.some((type) => type === right.policy),
        ))
          kept.add(String(policy))
        hadRules ||= held.some(({ decision, policy }) => policy === 'Device' && decision === 'Allow')
        const results: boolean[] = []
        for (const each of resource === undefined ? [undefined] : expandVhost(resource))
          results.push(await revokeAt(cluster, server, { subject, resource: each }, held))
        return results.includes(true)
      },
    })
    for (const kind of kept)
      context.warn(
        `${subject} keeps its right of the kind ${kind} for ${resource}, which is no policy. Without --resource, this command removes it too`,
      )
    if (hadRules && resource === undefined)
      context.warn(
        `if the MQTT rules come from mqttAclFile, change that file too: its next import gives ${subject} its topics back`,
      )
    const which = resource === undefined ? '' : ` for ${resource}`
    if (names === '')
      return nothingRemoved(cluster, input, `${subject} has no permissions${which} to remove.`)
    return done(`Removed permissions of ${subject} on ${names}.`, { brokers })
  },
})

/** @returns whether the user had a permission for the resource, or without a resource any permission */
async function revokeAt(
  cluster: Cluster,
  { address }: BrokerAddress,
  fields: { readonly subject: string; readonly resource: string | undefined },
  held: readonly Row[],
): Promise<boolean> {
  const { resource } = fields
  const remove = (policyType?: string) =>
    cluster.broker(address, RequestCode.AUTH_DELETE_ACL, { ...fields, policyType })
  // Also revoke an Allow in the user's Default policy, which would keep the access open. Keep a Deny there.
  const isAllowed =
    resource !== undefined &&
    held.some((right) => right.decision === 'Allow' && isForResource(right, resource, 'Default'))
  const isHeld = held.some((right) => isForResource(right, resource))
  if (isAllowed) await remove('Default')
  if (isHeld) await remove()
  return isAllowed || isHeld
}

const list = verb('acl', 'list', {
  about: 'list the permissions on each broker',
  empty: 'No permissions match.',
  options: {
    subject: text('subject', 'only this user or role, as User:name or Role:name'),
    subjectFilter: text('text', 'only users whose name contains this'),
    resourceFilter: text('text', 'only resources whose name contains this'),
    ...brokerOptions,
  },
  mqadmin: [
    {
      name: 'listAcl',
      flags: { ...brokerFlags, 's,subject': 'subjectFilter', 'r,resource': 'resourceFilter' },
    },
    { name: 'getAcl', flags: { ...brokerFlags, 's,subject': 'subject' } },
  ],
  api: { changes: false, rows: 'Permission' },
  mcp: { about: 'The permissions of users on each broker.', paging: 'skip' },
  async run(context, input) {
    const { cluster } = context
    const { items, failure } = await listOfAll(
      context,
      await cluster.masters(input),
      async ({ address, brokerName }) => {
        const { subjectFilter, resourceFilter } = input
        const { body } =
          input.subject === undefined
            ? await cluster.broker(address, RequestCode.AUTH_LIST_ACL, {
                subjectFilter,
                resourceFilter,
                [ALL_RIGHTS]: true,
              })
            : await cluster.broker(address, RequestCode.AUTH_GET_ACL, {
                subject: input.subject,
                [ALL_RIGHTS]: true,
              })
        return objectsOf(body, 'rights').flatMap((acl) => rightsOf(acl, brokerName))
      },
    )
    return {
      ...table(items, ['broker', 'subject', 'policy', 'resource', 'actions', 'decision', 'from']),
      failure,
    }
  },
})

/** Verbs for the permissions of users. */
export const aclRightsVerbs: readonly Verb[] = [grant, change, revoke, list]

function aclOf(input: AclGrantInput): FastJsonObject {
  const { decision } = input
  const [actions, sourceIps] = [input.actions, input.sourceIps ?? ''].map(splitCommaList)
  const entries = splitCommaList(input.resources).map((resource) => {
    return { actions: actions ?? [], decision, resource, sourceIps: sourceIps ?? [] }
  })
  return { policies: [{ entries, policyType: 'Custom' }], subject: input.subject }
}

/**
 * Whether a policy row is about a resource. As on brokers, a Kafka name matches its alias, and type case is ignored.
 */
function isForResource({ policy, resource }: Row, wanted: string | undefined, type = 'Custom'): boolean {
  if (wanted === undefined) return true
  return policy === type && (resource === wanted || isSameResource(String(resource), wanted))
}

function rightsOf(acl: JsonFields, broker: string): Row[] {
  return acl
    .objects('policies', (policy) => ({
      type: policy.text('policyType', ''),
      entries: policy.objects('entries', entryOf),
    }))
    .flatMap(({ type, entries }) =>
      entries.map((entry) => ({ broker, subject: acl.text('subject', ''), policy: type, ...entry })),
    )
}

function entryOf(entry: JsonFields): Row {
  return {
    resource: entry.text('resource', ''),
    actions: entry.list('actions', readText).join(','),
    decision: entry.text('decision', ''),
    from: entry.list('sourceIps', readText).join(','),
  }
}

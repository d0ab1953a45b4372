import { isSameResource } from '../../auth/resource.ts'
import { messageOf } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { type JsonFields, readText } from '../../protocol/json/json-fields.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import { type BrokerAddress, type Cluster, isForbidden } from '../cluster/cluster.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'
import { deletion } from '../deletion.ts'
import { joined, oneOf, partsOf, required, text } from '../option.ts'
import {
  askAboutUser,
  changeUsers,
  LACKS_USER,
  namesrvsWithUsers,
  type UserPlaces,
} from '../users/namesrv-users.ts'
import {
  done,
  NothingDeletedError,
  type Output,
  type Row,
  table,
  type Verb,
  type VerbContext,
  verb,
} from '../verb.ts'
import { brokerFlags, onAll, places } from './acl-common.ts'
import { type Rights, replacementWarnings } from './replaced-policies.ts'
import { choice } from './topic-verbs.ts'

const subject = required('subject', 'user, as User:name')

const rights = {
  subject,
  resources: required('resources', 'resources such as Topic:orders,Group:billing,Topic:* joined by commas'),
  actions: required('actions', 'Pub, Sub, All, Create, Update, Delete, Get, List joined by commas'),
  decision: oneOf('Allow', ['Allow', 'Deny'], 'Deny has precedence over Allow'),
  sourceIps: joined(',', 'addresses', 'only for these addresses or CIDR ranges, joined by commas'),
  ...places,
}

const aclFlags = {
  ...brokerFlags,
  's,subject': 'subject',
  'r,resources': 'resources',
  'a,actions': 'actions',
  'd,decision': 'decision',
  'i,sourceIp': 'sourceIps',
} as const

/** A verb that sets permissions of a user for some resources. */
function rightsVerb(name: string, about: string, { code, mqadmin }: { code: number; mqadmin: string }): Verb {
  return verb('acl', name, {
    about,
    options: rights,
    positional: ['subject', 'resources', 'actions'],
    mqadmin: { name: mqadmin, flags: aclFlags },
    async run(context, input) {
      const resources = partsOf(input.resources)
      const masters = await context.cluster.masters(input)
      const held = await heldOnAll(context.cluster, masters, input.subject)
      const isNew = (resource: string): boolean => held?.every((right) => !isAbout(right, resource)) ?? false
      const isChange = code === RequestCode.AUTH_UPDATE_ACL
      const added = isChange ? resources.filter(isNew) : []
      const addition = `new permissions for ${added.join(', ')}`
      const changed = `Changed the permissions of ${input.subject}`
      const isAllNew = added.length === resources.length
      const both = isAllNew
        ? `Found nothing to change, and gave ${input.subject} ${addition}`
        : `${changed}, and added ${addition}`
      const output = await onAll(context, input, code, {
        fields: { subject: input.subject },
        body: aclOf(input),
        text: added.length === 0 ? changed : both,
      })
      if (isChange) return output
      const replaced = held?.filter((right) => resources.some((each) => isAbout(right, each)))
      for (const text of replacementWarnings(replaced, input, masters.length)) context.warn(text)
      return output
    },
  })
}

/** The permissions of the subject on the chosen brokers. Undefined if the caller may change them, but not read them. */
async function heldOnAll(
  cluster: Cluster,
  masters: readonly BrokerAddress[],
  subject: string,
): Promise<Row[] | undefined> {
  const held: Row[] = []
  try {
    await askAboutUser(masters, async (master) => pushAll(held, await heldRights(cluster, master, subject)))
  } catch (error) {
    if (!isForbidden(error)) throw error
    return undefined
  }
  return held
}

async function heldRights(
  cluster: Cluster,
  { address, brokerName }: BrokerAddress,
  subject: string,
): Promise<Row[]> {
  const { body } = await cluster.broker(address, RequestCode.AUTH_GET_ACL, { subject })
  return objectsOf(body, 'rights').flatMap((acl) => rightsOf(acl, brokerName))
}

const grant = rightsVerb(
  'grant',
  'allow or deny a user actions on resources, instead of its former policy for each of them',
  {
    code: RequestCode.AUTH_CREATE_ACL,
    mqadmin: 'createAcl',
  },
)

const change = rightsVerb('change', 'change the permissions of a user for these resources', {
  code: RequestCode.AUTH_UPDATE_ACL,
  mqadmin: 'updateAcl',
})

const revoke = deletion('acl', 'revoke', {
  about: "remove a user's permissions for one resource, or all of them",
  options: { subject, resource: text('resource', 'such as Topic:orders (default: all)'), ...places },
  positional: ['subject'],
  destroys: (input) => input.subject,
  isMissing: ({ message }) => LACKS_USER.test(message),
  effect: ({ subject, resource }) =>
    `This removes ${resource === undefined ? 'all permissions' : `the permissions for ${resource}`} of ${subject}.`,
  mqadmin: {
    name: 'deleteAcl',
    flags: { ...brokerFlags, 's,subject': 'subject', 'r,resources': 'resource' },
  },
  async run(context, input) {
    try {
      return await revokeAt(context, await context.cluster.masters(input), input)
    } catch (error) {
      // an earlier command may have reached the brokers only
      const isGone = error instanceof NothingDeletedError || LACKS_USER.test(messageOf(error))
      const namesrvs = isGone ? await namesrvsWithUsers(context.cluster, input) : []
      if (!namesrvs[0]) throw error
      return revokeAt(context, namesrvs, { ...input, broker: namesrvs[0].address })
    }
  },
})

/** @throws NothingDeletedError if none of the servers has such a permission */
async function revokeAt(
  context: VerbContext,
  servers: readonly BrokerAddress[],
  input: UserPlaces & { readonly subject: string; readonly resource: string | undefined },
): Promise<Output> {
  const { cluster } = context
  const fields = { subject: input.subject, resource: input.resource }
  const masters: BrokerAddress[] = []
  await askAboutUser(servers, async (master) => {
    const held = await heldRights(cluster, master, input.subject)
    if (held.some((right) => isAbout(right, input.resource))) masters.push(master)
  })
  const which = input.resource === undefined ? '' : ` for ${input.resource}`
  if (masters.length === 0)
    throw new NothingDeletedError('notFound', `${input.subject} has no permissions${which} to remove.`)
  const { brokers, names } = await changeUsers(context, { masters, places: input }, [
    RequestCode.AUTH_DELETE_ACL,
    fields,
  ])
  return done(`Removed permissions of ${input.subject} on ${names}.`, { brokers })
}

const list = verb('acl', 'list', {
  about: 'list the permissions on each broker',
  empty: 'No permissions match.',
  options: {
    subject: text('subject', 'only this user, as User:name'),
    subjectFilter: text('text', 'only users whose name contains this'),
    resourceFilter: text('text', 'only resources whose name contains this'),
    ...choice,
  },
  mqadmin: [
    {
      name: 'listAcl',
      flags: { ...brokerFlags, 's,subject': 'subjectFilter', 'r,resource': 'resourceFilter' },
    },
    { name: 'getAcl', flags: { ...brokerFlags, 's,subject': 'subject' } },
  ],
  async run(context, input) {
    const { cluster } = context
    const { items, failure } = await listOfAll(
      context,
      await cluster.masters(input),
      async ({ address, brokerName }) => {
        const { subjectFilter, resourceFilter } = input
        const { body } =
          input.subject === undefined
            ? await cluster.broker(address, RequestCode.AUTH_LIST_ACL, { subjectFilter, resourceFilter })
            : await cluster.broker(address, RequestCode.AUTH_GET_ACL, { subject: input.subject })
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

function aclOf(input: Rights): FastJsonObject {
  const { decision } = input
  const [actions, sourceIps] = [input.actions, input.sourceIps ?? ''].map(partsOf)
  const entries = partsOf(input.resources).map((resource) => {
    return { actions: actions ?? [], decision, resource, sourceIps: sourceIps ?? [] }
  })
  return { policies: [{ entries, policyType: 'Custom' }], subject: input.subject }
}

/** Brokers accept the type of a resource in any letter case, and a Kafka name for its alias. */
function isAbout({ policy, resource }: Row, wanted: string | undefined): boolean {
  if (wanted === undefined) return true
  return policy === 'Custom' && (resource === wanted || isSameResource(String(resource), wanted))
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

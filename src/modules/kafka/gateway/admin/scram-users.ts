import { checkMayChange, HASHED_USERS } from '../../../../auth/account-admin.ts'
import { subjectOf } from '../../../../auth/acl-table.ts'
import type { Principal } from '../../../../auth/principal.ts'
import {
  type PasswordHashes,
  SCRAM_HASHES,
  type ScramCredential,
  type ScramCredentials,
  type ScramHash,
} from '../../../../auth/scram-credentials.ts'
import { keyOfSalted, SCRAM_ITERATIONS } from '../../../../auth/scram-keys.ts'
import { checkUsername, type User } from '../../../../auth/user.ts'
import { groupedBy } from '../../../../base/lists.ts'
import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, bytes, type Draft, int8, int32, nullable, string, struct } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import {
  CHANGE_CALL_OPTIONS,
  changeAccounts,
  DESCRIBE_ACTIONS,
  errorFields,
  invalidRequest,
  limitItems,
  READ_CALL_OPTIONS,
  requireCluster,
  withKafkaErrorCode,
} from './admin-call.ts'

/** Maximum credential changes in one request: two SCRAM mechanisms for each of 10,000 users. */
const CHANGES_MAX = 20_000

/** The codes of the SCRAM mechanisms, as in Kafka's ScramMechanism. */
const MECHANISMS: Readonly<Record<ScramHash, number>> = { sha256: 1, sha512: 2 }
const ITERATIONS_MAX = 16_384

const SALT_BYTES_MAX = 256
const NAMES_MAX = 10_000

const VERSIONS = { versionMin: 0, versionMax: 0, flexibleSince: 0 }

export const DescribeUserScramCredentials = defineApi({
  key: 50,
  name: 'DescribeUserScramCredentials',
  ...VERSIONS,
  request: struct({ users: nullable(array(struct({ name: string }))) }),
  response: struct({
    throttleTimeMs: int32,
    ...errorFields,
    results: array(
      struct({
        name: string,
        ...errorFields,
        credentials: array(struct({ mechanism: int8, iterations: int32 })),
      }),
    ),
  }),
})

export const AlterUserScramCredentials = defineApi({
  key: 51,
  name: 'AlterUserScramCredentials',
  ...VERSIONS,
  request: struct({
    deletions: array(struct({ name: string, mechanism: int8 })),
    upsertions: array(
      struct({ name: string, mechanism: int8, iterations: int32, salt: bytes, saltedPassword: bytes }),
    ),
  }),
  response: struct({ throttleTimeMs: int32, results: array(struct({ name: string, ...errorFields })) }),
})

type AlterCredentialsRequest = RequestOf<typeof AlterUserScramCredentials>
type Upsertion = AlterCredentialsRequest['upsertions'][number]
type CredentialChange = { readonly name: string; readonly mechanism: number; readonly upsertion?: Upsertion }
type Described = ResponseOf<typeof DescribeUserScramCredentials>['results'][number]

export function scramUserHandlers(parts: GatewayParts): AnyHandler[] {
  return [
    defineHandler({
      ...READ_CALL_OPTIONS,
      api: DescribeUserScramCredentials,
      handle: ({ users }, call) => {
        requireCluster(parts, call, DESCRIBE_ACTIONS)
        return { results: describeCredentials(parts, users ?? []) }
      },
      refuse: (_, error) => error,
    }),
    defineHandler({
      ...CHANGE_CALL_OPTIONS,
      api: AlterUserScramCredentials,
      audit: (request, { results }) =>
        changesByUser(firstChangesOf(request)).map(([name, changes], index) => ({
          subjects: [subjectOf(name.slice(0, 128))],
          errorCode: results?.[index]?.errorCode,
          details: changes.map(
            ({ mechanism, upsertion }) => `${upsertion ? '+' : '-'}SCRAM-SHA-${256 * mechanism}`,
          ),
        })),
      handle: async (request, call) => {
        requireCluster(parts, call, ['Update'])
        limitItems(request.deletions, CHANGES_MAX)
        limitItems(request.upsertions, CHANGES_MAX)
        const users = changesByUser(request)
        const by = call.connection.caller.principal
        const errors = await changeAccounts(parts, users, ([username, changes]) =>
          alterCredentials(parts, { by, username }, changes),
        )
        return { results: users.map(([name], index) => ({ name, ...errors[index] })) }
      },
      refuse: ({ deletions, upsertions }, { errorCode, errorMessage }) => {
        const names = new Set([...deletions, ...upsertions].map(({ name }) => name))
        return { results: Array.from(names, (name) => ({ name, errorCode, errorMessage })) }
      },
    }),
  ]
}

/** Describes the SCRAM credentials of users. @param asked empty for all users */
function describeCredentials(
  { server }: GatewayParts,
  asked: readonly { readonly name: string }[],
): Draft<Described>[] {
  const users = server.accounts?.users
  if (asked.length === 0)
    return (users?.list() ?? [])
      .map((user) => ({ name: user.username, credentials: credentialsOf(user) }))
      .filter(({ credentials }) => credentials.length > 0)
  limitItems(asked, NAMES_MAX)
  return [...groupedBy(asked, ({ name }) => name)].map(([name, { length }]) => {
    if (length > 1)
      return {
        name,
        errorCode: ErrorCode.DUPLICATE_RESOURCE,
        errorMessage: 'the request names the user twice',
      }
    const user = users?.get(name)
    const credentials = user ? credentialsOf(user) : []
    if (credentials.length > 0) return { name, credentials }
    return { name, errorCode: ErrorCode.RESOURCE_NOT_FOUND, errorMessage: 'the user has no credentials' }
  })
}

/** Lists a user's SCRAM credentials. A user with a password, instead of hashes, can use both mechanisms. */
function credentialsOf({ hashes }: User): Described['credentials'] {
  return SCRAM_HASHES.flatMap((hash) => {
    const iterations = hashes ? hashes[hash]?.iterations : SCRAM_ITERATIONS
    return iterations === undefined ? [] : [{ mechanism: MECHANISMS[hash], iterations }]
  })
}

/** Cuts a request to `CHANGES_MAX` changes for the audit log. A larger request is refused as a whole. */
function firstChangesOf({ deletions, upsertions }: AlterCredentialsRequest): AlterCredentialsRequest {
  return { deletions: deletions.slice(0, CHANGES_MAX), upsertions: upsertions.slice(0, CHANGES_MAX) }
}

function changesByUser({ deletions, upsertions }: AlterCredentialsRequest): [string, CredentialChange[]][] {
  const added = upsertions.map((upsertion) => ({
    name: upsertion.name,
    mechanism: upsertion.mechanism,
    upsertion,
  }))
  return [...groupedBy<CredentialChange>([...deletions, ...added], ({ name }) => name)]
}

function alterCredentials(
  { broker, cluster, server: { accounts } }: GatewayParts,
  names: { readonly by: Principal | undefined; readonly username: string },
  changes: readonly CredentialChange[],
): Promise<undefined> | undefined {
  const { username } = names
  if (!accounts)
    throw new Refusal(ErrorCode.SECURITY_DISABLED, 'this broker has no users: set authenticationEnabled')
  withKafkaErrorCode(ErrorCode.UNACCEPTABLE_CREDENTIAL, () => checkUsername(username))
  const { authority, copies, directory } = accounts
  return directory.change([username], ({ users }) => {
    withKafkaErrorCode(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, () =>
      checkMayChange(names.by, users.get(username)),
    )
    const known = users.get(username)
    // Refuse a user with a plain password: removing it breaks other protocols, and keeping it leaves it valid.
    if ([known, authority.principal(username)].some((each) => each && !each.hashes))
      throw unacceptableCredential(
        `${username} has a password, which other protocols need. Use ternmq acl update-user or delete-user`,
      )
    if (known?.isExternal) throw unacceptableCredential(`${username} is external, so it has no password`)
    const hashes = changedCredentials(known?.hashes ?? {}, changes)
    if (
      !(copies || directory.isInCatalogue) &&
      cluster.nodes.length > 1 &&
      changes.some(({ upsertion }) => upsertion)
    )
      throw invalidRequest(
        'the replicas of this broker would not get the user: give them all the same haSecret',
      )
    withKafkaErrorCode(ErrorCode.UNSUPPORTED_VERSION, () => broker.store.features.use(HASHED_USERS))
    if (!known) withKafkaErrorCode(ErrorCode.POLICY_VIOLATION, () => accounts.users.checkUserLimit())
    users[known ? 'update' : 'create'](username, { hashes })
  })
}

function changedCredentials(before: PasswordHashes, changes: readonly CredentialChange[]): ScramCredentials {
  const given: { [Hash in ScramHash]?: ScramCredential | undefined } = {}
  for (const { mechanism, upsertion } of changes) {
    const hash = SCRAM_HASHES.find((each) => MECHANISMS[each] === mechanism)
    if (!hash)
      throw new Refusal(ErrorCode.UNSUPPORTED_SASL_MECHANISM, `there is no SCRAM mechanism ${mechanism}`)
    if (hash in given)
      throw new Refusal(ErrorCode.DUPLICATE_RESOURCE, 'the request changes a credential twice')
    if (!upsertion && !before[hash])
      throw new Refusal(ErrorCode.RESOURCE_NOT_FOUND, 'the user has no credential for this mechanism')
    given[hash] = upsertion && credentialOf(hash, upsertion)
  }
  // Drop an imported RabbitMQ hash, which would keep the old password valid for AMQP.
  const { salted: _replaced, ...kept } = before
  return { ...kept, ...given }
}

function credentialOf(hash: ScramHash, { iterations, salt, saltedPassword }: Upsertion): ScramCredential {
  if (iterations < SCRAM_ITERATIONS || iterations > ITERATIONS_MAX)
    throw unacceptableCredential(
      `iterations must be from ${SCRAM_ITERATIONS} to ${ITERATIONS_MAX}, got ${iterations}`,
    )
  if (salt.length === 0 || salt.length > SALT_BYTES_MAX)
    throw unacceptableCredential(`the salt must have 1 to ${SALT_BYTES_MAX} bytes, got ${salt.length}`)
  if (saltedPassword.length === 0) throw unacceptableCredential('the salted password is empty')
  return { salt, iterations, ...keyOfSalted(hash, saltedPassword) }
}

function unacceptableCredential(reason: string): Refusal {
  return new Refusal(ErrorCode.UNACCEPTABLE_CREDENTIAL, reason)
}

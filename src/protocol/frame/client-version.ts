/**
 * Releases as numbered in remoting headers: the ordinal in RocketMQ's MQVersion enum. Every release
 * has two entries, first its snapshot (even), then the release (odd). Only releases that the code
 * checks for are listed here.
 */
export const ClientVersion = {
  /** First release whose clients send `maxReconsumeTimes` when they return a message for retry. */
  V3_4_9: 121,
  /** Version that every release of the Go client v2 sends. */
  V4_5_2: 317,
  /** First release whose clients require strict JSON (`{"0":...}`) in a route. */
  V4_9_4: 401,
  /** First release whose compressed registrations end with the queue mappings. */
  V5_0_0: 413,
  /** Clients after this release support GO_AWAY. */
  V5_3_1: 475,
  V5_3_3: 479,
  /** First release whose brokers do not send `brokerVersion` in their runtime info. */
  V5_5_0: 513,
} as const

/**
 * Version that TernMQ sends in headers, registrations and runtime info. Consumers and tools enable
 * features depending on it.
 */
export const BROKER_VERSION = ClientVersion.V5_5_0

/** Names of the first version ordinals, which are irregular: 3.0.0 had alphas and betas, some without a snapshot. */
const earliestVersionNames = [
  'V3_0_0_SNAPSHOT',
  'V3_0_0_ALPHA1',
  'V3_0_0_BETA1',
  'V3_0_0_BETA2',
  'V3_0_0_BETA3',
  'V3_0_0_BETA4',
  'V3_0_0_BETA5',
  'V3_0_0_BETA6_SNAPSHOT',
  'V3_0_0_BETA6',
  'V3_0_0_BETA7_SNAPSHOT',
  'V3_0_0_BETA7',
  'V3_0_0_BETA8_SNAPSHOT',
  'V3_0_0_BETA8',
  'V3_0_0_BETA9_SNAPSHOT',
  'V3_0_0_BETA9',
  'V3_0_0_FINAL',
]

/**
 * Minor releases in order, with their first and last patch. 3.3 to 3.9 begin with patch 1. Each
 * patch has two ordinals.
 */
const minorReleases = [
  { major: 3, minor: 0, first: 1, last: 15 },
  ...[1, 2].map((minor) => ({ major: 3, minor, first: 0, last: 9 })),
  ...[3, 4, 5, 6, 7, 8, 9].map((minor) => ({ major: 3, minor, first: 1, last: 9 })),
  ...[4, 5].flatMap((major) =>
    [0, 1, 2, 3, 4, 5, 6, 7, 8, 9].map((minor) => ({ major, minor, first: 0, last: 9 })),
  ),
]

/** Returns the name of a version as in mqadmin: `V5_3_3`, `V5_3_3_SNAPSHOT`, or `HIGHER_VERSION` for later ones. */
export function versionName(ordinal: number): string {
  const early = earliestVersionNames[ordinal]
  if (early !== undefined) return early
  let rest = ordinal - earliestVersionNames.length
  for (const { major, minor, first, last } of minorReleases) {
    const ordinals = 2 * (last - first + 1)
    if (rest >= 0 && rest < ordinals) {
      const suffix = rest % 2 === 0 ? '_SNAPSHOT' : ''
      return `V${major}_${minor}_${first + Math.floor(rest / 2)}${suffix}`
    }
    rest -= ordinals
  }
  return 'HIGHER_VERSION'
}

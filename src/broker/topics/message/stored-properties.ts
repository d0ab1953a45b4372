import { MqError } from '../../../base/errors.ts'
import { ByteView, copyBytes } from '../../../protocol/bytes/byte-view.ts'
import { unescapeJson } from '../../../protocol/json/json-unescape.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { PRODUCER_MARK } from '../../../protocol/message/producer-mark.ts'
import { PROPERTIES_MAX, PropertyScan } from '../../../protocol/message/property-scan.ts'
import { CRC_PROPERTY_BYTES, PROPERTIES_BYTES_MAX } from '../../../protocol/message/record-draft.ts'
import { EARLIER_DELIVERY_PROPERTIES, PROPERTIES_ADDED_LATER } from './added-properties.ts'
import { checkNumericProperties, hasNumericProperties } from './number-properties.ts'

const [NAME_END, SEPARATOR] = [1, 2]
const EMPTY: Buffer = Buffer.alloc(0)

/** Size of a UNIQ_KEY property with a key of 56 characters, including separators. */
const UNIQUE_KEY_BYTES_MAX = 80

/**
 * Space reserved for the properties that delays and transactions add, so that the message still fits into a record
 * (apache/rocketmq#4226). Every new message must leave `HEAD_ROOM_COUNT` properties free, and a diverted message also
 * these bytes.
 */
const HEAD_ROOM_BYTES = 1024
const HEAD_ROOM_COUNT = 20

/** Maximum size of the properties of a delayed or transactional message, including those that every message gets. */
export const DIVERTED_PROPERTIES_BYTES_MAX = PROPERTIES_BYTES_MAX - HEAD_ROOM_BYTES

/** Maximum number of properties of a new message. */
export const INCOMING_PROPERTIES_MAX = PROPERTIES_MAX - HEAD_ROOM_COUNT

/** Returns the maximum size of a record's properties, less the CRC property if the store appends one. */
export function propertiesRoomOf({ appendsCrc }: { readonly appendsCrc: boolean }): number {
  return PROPERTIES_BYTES_MAX - (appendsCrc ? CRC_PROPERTY_BYTES : 0)
}

/** Room for the largest request header and the properties that are added to it. */
const SCRATCH_BYTES = 320 * 1024

/** Position in the scratch buffer of the properties that all messages of a batch share. A separator precedes them. */
const SHARED_AT = SCRATCH_BYTES

/**
 * Properties of a message before it is stored: those of the client without escapes, followed by
 * those of the broker (docs/protocol/semantics.md#stored-properties). One instance is reused for
 * all messages.
 */
export class StoredProperties {
  readonly buffer: Buffer = Buffer.allocUnsafeSlow(2 * SCRATCH_BYTES)
  /** Start of the properties in `buffer`. For a batch message, the range has only those shared by the batch. */
  at = 0
  end = 0
  /** The properties of a single batch message, which precede the shared ones in `buffer`. */
  front: Buffer = EMPTY
  frontAt = 0
  frontEnd = 0
  /**
   * A scan caches only its last property layout, so each form of a transactional message has its own scan: as sent, as
   * half message, and as committed.
   */
  readonly #sentScan = new PropertyScan()
  readonly #changedScan = new PropertyScan()
  readonly #storedAgainScan = new PropertyScan()
  /** The parsed client properties and unique key, valid after `finish`. `set` replaces this object. */
  scan = this.#sentScan
  /** Scan of the properties that all messages of a batch share (see `storeAsShared`). */
  readonly shared = new PropertyScan()
  /** Parser for a batch message's own properties. It is separate from `scan`, so that each keeps its cached layout. */
  readonly #frontScan = new PropertyScan()
  readonly #target = new ByteView()
  readonly #source = new ByteView()
  readonly #keySource = new ByteView()
  #isJoined = false
  /** Whether a consumer has sent the message back. Its size is then checked later, by `makeRoom`. */
  #isSentBack = false
  /** Changes whenever a batch message has other property names or positions than the previous one. */
  joinedLayout = 0
  /** Whether the KEYS property comes from each message of a batch, rather than from the batch's shared properties. */
  doKeysVary = true
  doTagsVary = true
  doesWaitVary = true
  /** Cached result: whether a message's and its batch's properties can be concatenated without changes. */
  #isJoinable = false
  #checkedLayout = 0
  /** Id of the last property layout that needed no change: nothing to remove, and a unique key present. */
  #plainLayout = 0
  #checkedSharedLayout = 0
  /**
   * Checks for a unique key if the previous message had none. It is separate from `scan`, which then parses only
   * properties with a key, so that both keep their cached layout.
   */
  readonly #keylessScan = new PropertyScan()
  #wasKeyless = false
  /** The value of `end` after `finish`; -1 if the properties have changed since. */
  #finishedEnd = -1
  /** Cached result: whether the last checked property layout (`#numbersLayout`) has numeric properties. */
  #hasNumericProperties = false
  #numbersLayout = 0
  /** End of the batch's shared properties in `buffer`. The broker's own properties follow. */
  #sharedEnd = SHARED_AT
  #joinedEnd = SHARED_AT
  /** Cache for `addStored`: the indices of the properties that it kept, for the last layout and drop list. */
  readonly #keptIndexCache = { layout: 0, drop: [] as readonly string[], indices: [] as number[] }
  readonly #brokerProperties: Buffer
  readonly #brokerPropertiesView = new ByteView()
  readonly #ownNames: readonly string[]

  /** @param own names and values of the properties that the broker adds to every message */
  constructor(own: readonly (readonly [string, string])[]) {
    // A CRC or a Kafka producer mark is valid only for the record that it was read from, so it is removed too.
    this.#ownNames = [PropertyName.POP_CK, PropertyName.CRC32, PRODUCER_MARK, ...own.map(([name]) => name)]
    this.#brokerProperties = Buffer.from(own.map(([name, value]) => `${name}\u0001${value}\u0002`).join(''))
    this.#brokerPropertiesView.of(this.#brokerProperties)
    this.#target.of(this.buffer)
    this.buffer[SHARED_AT - 1] = SEPARATOR
  }

  /** Maximum size of the properties that the broker adds to a message in `finish`. */
  get ownBytes(): number {
    return this.#brokerProperties.length + UNIQUE_KEY_BYTES_MAX
  }

  begin(): void {
    this.at = 0
    this.end = 0
    this.frontAt = 0
    this.frontEnd = 0
    this.#finishedEnd = -1
    this.#isJoined = false
    this.#isSentBack = false
  }

  /** Adds properties in the format of the log. */
  add(source: Buffer, at: number, end: number): void {
    this.ensureSeparator()
    this.#checkBufferRoom(end - at)
    this.#source.of(source)
    this.end = copyBytes(this.#target, this.end, this.#source, at, end)
  }

  /** Adds the properties of a stored message, without the broker's own and those in `drop`. */
  addStored(stored: PropertyScan, drop: readonly string[]): void {
    this.ensureSeparator()
    this.#source.of(stored.buffer)
    const kept = this.#keptIndexCache
    if (kept.layout !== stored.layout || kept.drop !== drop) {
      kept.layout = stored.layout
      kept.drop = drop
      kept.indices = []
      for (let index = 0; index < stored.count; index++)
        if (!stored.isAnyOf(index, drop) && !stored.isAnyOf(index, this.#ownNames)) kept.indices.push(index)
    }
    for (const index of kept.indices) this.end = this.#putPair(stored, index, this.#source, this.end)
  }

  /** Adds properties from within a JSON string. */
  addEscaped(source: Buffer, at: number, end: number): void {
    this.ensureSeparator()
    this.#checkBufferRoom(end - at)
    this.end = unescapeJson(source, at, end, this.buffer, this.end)
  }

  /** Stores the properties added so far as those that all messages of a batch share, for `join`. */
  storeAsShared(): void {
    const target = this.#target
    this.#sharedEnd = copyBytes(target, SHARED_AT, target, 0, this.end)
    this.shared.read(this.buffer, SHARED_AT, this.#sharedEnd)
    const isOpen = this.end > 0 && this.buffer[this.end - 1] !== SEPARATOR
    if (isOpen) this.buffer[this.#sharedEnd] = SEPARATOR
    this.#joinedEnd = this.#putBrokerProperties(this.#sharedEnd + (isOpen ? 1 : 0))
  }

  /**
   * Sets the properties of a batch message: its own, which are not copied, followed by the shared
   * ones.
   * @returns false if they cannot be used unchanged; call `combine` then
   * @throws MqError messageIllegal if there are more than 512
   */
  join(source: Buffer, at: number, end: number): boolean {
    const { shared } = this
    const scan = this.#frontScan
    scan.read(source, at, end)
    if (scan.layout !== this.#checkedLayout || shared.layout !== this.#checkedSharedLayout)
      this.#checkLayouts()
    const isOpen = end > at && source[end - 1] !== SEPARATOR
    this.front = source
    this.frontAt = at
    this.frontEnd = end
    this.at = SHARED_AT - (isOpen ? 1 : 0)
    this.end = this.#joinedEnd
    this.#finishedEnd = -1
    this.#isJoined = true
    return this.#isJoinable && end - at + this.end - this.at <= PROPERTIES_BYTES_MAX
  }

  /**
   * Like `join`, but copies the properties, removes those that clients must not set, and adds a unique key if there is
   * none.
   * @throws MqError messageIllegal if the properties do not fit into a record
   */
  combine(source: Buffer, at: number, end: number, uniqueKey: () => Buffer): void {
    this.begin()
    this.add(source, at, end)
    this.ensureSeparator()
    this.end = copyBytes(this.#target, this.end, this.#target, SHARED_AT, this.#sharedEnd)
    this.finish(uniqueKey)
  }

  /**
   * Returns the scan with the effective value of a property. If a name occurs more than once, the
   * last value applies.
   */
  scanOf(name: string): PropertyScan {
    if (!this.#isJoined) return this.scan
    return this.shared.find(name) >= 0 ? this.shared : this.#frontScan
  }

  addPair(name: string, value: string): void {
    this.ensureSeparator()
    this.#putText(name, NAME_END)
    this.#putText(value, SEPARATOR)
  }

  /**
   * Adds the broker's own properties, and a unique key if the client has set none.
   * @param isStoredAgain whether the properties come from a stored message; these may use the space
   *   reserved for features
   * @param isReturned whether a consumer returns the message, with the properties that it has added;
   *   `makeRoom` must follow
   * @throws MqError messageIllegal if the properties do not fit into a record
   */
  finish(uniqueKey: () => Buffer, isStoredAgain = false, isReturned = false): void {
    this.scan = isStoredAgain ? this.#storedAgainScan : this.#sentScan
    const { scan } = this
    if (this.#wasKeyless) this.#addKeyIfMissing(uniqueKey)
    scan.read(this.buffer, 0, this.end)
    if (scan.layout !== this.#plainLayout) this.#stripAndAddKey(uniqueKey)
    const isCrowded = isReturned && scan.count > INCOMING_PROPERTIES_MAX
    if (isCrowded) this.#strip(EARLIER_DELIVERY_PROPERTIES)
    this.ensureSeparator()
    this.end = this.#putBrokerProperties(this.end)
    this.#finishedEnd = this.end
    this.#isSentBack = isReturned
    if (!isReturned) this.#checkSize(PROPERTIES_BYTES_MAX)
    if (isStoredAgain) return
    this.#checkPropertyCount(isCrowded ? scan.count - this.#countPresent(PROPERTIES_ADDED_LATER) : scan.count)
    if (scan.layout !== this.#numbersLayout) {
      this.#hasNumericProperties = hasNumericProperties(scan)
      this.#numbersLayout = scan.layout
    }
    if (this.#hasNumericProperties) checkNumericProperties(scan)
  }

  /** Replaces the values of some properties, and removes others. */
  set(pairs: readonly (readonly [string, string])[], drop: Iterable<string> = []): void {
    const { scan, buffer } = this
    const names = [...drop]
    for (const pair of pairs) names.push(pair[0])
    // After `finish`, the scan lacks only the broker's own properties, so a rescan is often unnecessary.
    if (this.#finishedEnd !== this.end || scan.hasAny(names) || names.some(this.#isOwn)) {
      scan.read(buffer, 0, this.end)
      this.#strip(names)
    }
    this.#finishedEnd = -1
    for (const pair of pairs) this.addPair(pair[0], pair[1])
    if (!this.#isSentBack) this.#checkSize(PROPERTIES_BYTES_MAX)
    this.scan = this.#changedScan
    this.scan.read(buffer, 0, this.end)
  }

  /**
   * Removes `spare` properties, in their order, until the rest fits into `bytesMax`.
   * @throws MqError messageIllegal if the rest is still too large
   */
  makeRoom(spare: readonly string[], bytesMax: number): void {
    if (this.end <= bytesMax) return
    this.scan.read(this.buffer, 0, this.end)
    for (const name of spare) if (this.end > bytesMax) this.#strip([name])
    this.#checkSize(bytesMax)
  }

  readonly #isOwn = (name: string): boolean => this.#ownNames.includes(name)

  #countPresent(names: readonly string[]): number {
    return names.filter((name) => this.scan.find(name) >= 0).length
  }

  #stripAndAddKey(uniqueKey: () => Buffer): void {
    const { scan } = this
    const { layout } = scan
    // Only the broker may set these properties. If present, they come from an earlier record or are forged.
    this.#strip(this.#ownNames)
    if (scan.find(PropertyName.UNIQ_KEY) < 0) {
      this.#wasKeyless = true
      this.#addKey(uniqueKey())
      scan.read(this.buffer, 0, this.end)
    }
    if (scan.layout === layout) this.#plainLayout = layout
  }

  #addKeyIfMissing(uniqueKey: () => Buffer): void {
    this.#keylessScan.read(this.buffer, 0, this.end)
    this.#wasKeyless = this.#keylessScan.find(PropertyName.UNIQ_KEY) < 0
    if (this.#wasKeyless) this.#addKey(uniqueKey())
  }

  #addKey(key: Buffer): void {
    this.ensureSeparator()
    this.#putText(PropertyName.UNIQ_KEY, NAME_END)
    this.#keySource.of(key)
    this.end = copyBytes(this.#target, this.end, this.#keySource, 0, key.length)
    this.buffer[this.end++] = SEPARATOR
  }

  /** Removes all properties with these names, and updates `scan`. */
  #strip(names: readonly string[]): void {
    const { scan } = this
    if (!scan.hasAny(names)) return
    let to = 0
    for (let index = 0; index < scan.count; index++) {
      if (!scan.isAnyOf(index, names)) to = this.#putPair(scan, index, this.#target, to)
    }
    this.end = to
    scan.read(this.buffer, 0, to)
  }

  /** Copies one property into `buffer`. @returns the end of the copy, after its separator */
  #putPair(scan: PropertyScan, index: number, source: ByteView, at: number): number {
    const end = copyBytes(this.#target, at, source, scan.pairAt(index), scan.valueEnd(index))
    this.buffer[end] = SEPARATOR
    return end + 1
  }

  /** Adds a text and the byte that ends it. For short ASCII, a loop is faster than `Buffer.write`. */
  #putText(text: string, endByte: number): void {
    const { buffer, end } = this
    let done = 0
    for (; done < text.length && text.charCodeAt(done) < 128; done++)
      buffer[end + done] = text.charCodeAt(done)
    this.end += done === text.length ? done : buffer.write(text, end)
    buffer[this.end++] = endByte
  }

  /** Adds the separator after the last property if it is missing. */
  ensureSeparator(): void {
    if (this.end > 0 && this.buffer[this.end - 1] !== SEPARATOR) this.buffer[this.end++] = SEPARATOR
  }

  #putBrokerProperties(at: number): number {
    return copyBytes(this.#target, at, this.#brokerPropertiesView, 0, this.#brokerProperties.length)
  }

  #checkLayouts(): void {
    const { shared } = this
    const scan = this.#frontScan
    const hasOwn = scan.hasAny(this.#ownNames) || shared.hasAny(this.#ownNames)
    const hasKey = scan.find(PropertyName.UNIQ_KEY) >= 0 || shared.find(PropertyName.UNIQ_KEY) >= 0
    this.#isJoinable = hasKey && !hasOwn && scan.count + shared.count <= INCOMING_PROPERTIES_MAX
    this.joinedLayout++
    this.doKeysVary =
      this.#variesPerMessage(PropertyName.UNIQ_KEY) || this.#variesPerMessage(PropertyName.KEYS)
    this.doTagsVary = this.#variesPerMessage(PropertyName.TAGS)
    this.doesWaitVary = this.#variesPerMessage(PropertyName.WAIT)
    this.#checkedLayout = scan.layout
    this.#checkedSharedLayout = shared.layout
  }

  #variesPerMessage(name: string): boolean {
    return this.shared.find(name) < 0 && this.#frontScan.find(name) >= 0
  }

  #checkSize(bytesMax: number): void {
    const bytes = this.end - this.at
    if (bytes > bytesMax)
      throw new MqError('messageIllegal', `the message properties have ${bytes} bytes, more than ${bytesMax}`)
  }

  #checkPropertyCount(count: number): void {
    if (count > INCOMING_PROPERTIES_MAX)
      throw new MqError(
        'messageIllegal',
        `the message has ${count} properties, more than ${INCOMING_PROPERTIES_MAX}`,
      )
  }

  #checkBufferRoom(bytes: number): void {
    if (this.end + bytes > SCRATCH_BYTES - PROPERTIES_BYTES_MAX) {
      throw new MqError(
        'messageIllegal',
        `the message properties have ${this.end + bytes} bytes, more than ${PROPERTIES_BYTES_MAX}`,
      )
    }
  }
}

import { MqError } from '../../../base/errors.ts'
import { ByteView, copyBytes } from '../../../protocol/bytes/byte-view.ts'
import { unescapeJson } from '../../../protocol/json/json-unescape.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { PRODUCER_MARK } from '../../../protocol/message/producer-mark.ts'
import { PROPERTIES_MAX, PropertyScan } from '../../../protocol/message/property-scan.ts'
import { CRC_PROPERTY_BYTES, PROPERTIES_BYTES_MAX } from '../../../protocol/message/record-draft.ts'
import { ADDED_LATER, OF_EARLIER_DELIVERY } from './added-properties.ts'
import { checkNumbers, hasNumbers } from './number-properties.ts'

const [NAME_END, SEPARATOR] = [1, 2]
const EMPTY: Buffer = Buffer.alloc(0)

/** Size of a UNIQ_KEY property with a key of 56 characters, including separators. */
const UNIQUE_KEY_BYTES_MAX = 80

/**
 * Space for more properties. Delays and transactions add some, and the message must still fit into
 * a record (R14, issue apache/rocketmq#4226). Every new message must leave the number, and those
 * that are diverted the bytes too.
 */
const HEAD_ROOM_BYTES = 1024
const HEAD_ROOM_COUNT = 20

/** Maximum size of the properties of a delayed or transactional message, including those that every message gets. */
export const DIVERTED_PROPERTIES_BYTES_MAX = PROPERTIES_BYTES_MAX - HEAD_ROOM_BYTES

/** Maximum number of properties of a new message. */
export const INCOMING_PROPERTIES_MAX = PROPERTIES_MAX - HEAD_ROOM_COUNT

/** Returns the room for properties in the records of a store. */
export function propertiesRoomOf({ appendsCrc }: { readonly appendsCrc: boolean }): number {
  return PROPERTIES_BYTES_MAX - (appendsCrc ? CRC_PROPERTY_BYTES : 0)
}

/** Room for the largest request header and the properties that are added to it. */
const SCRATCH_BYTES = 320 * 1024

/** Position of the properties that all messages of a batch share. A separator precedes them. */
const SHARED_AT = SCRATCH_BYTES

/**
 * Properties of a message before it is stored: those of the client without escapes, followed by
 * those of the broker (docs/protocol/semantics.md#stored-properties). One instance is reused for
 * all messages.
 */
export class StoredProperties {
  readonly buffer: Buffer = Buffer.allocUnsafeSlow(2 * SCRATCH_BYTES)
  /** Range of the properties in `buffer`. After `join`, it does not include those in `front`. */
  at = 0
  end = 0
  /** Properties that precede those in `buffer`: a batch message's own ones. */
  front: Buffer = EMPTY
  frontAt = 0
  frontEnd = 0
  /**
   * A scan recognises only the layout that it has seen last, and a transaction has three: as it was sent,
   * as a half message, and as the committed one.
   */
  readonly #sentScan = new PropertyScan()
  readonly #changedScan = new PropertyScan()
  readonly #againScan = new PropertyScan()
  /** After `finish`: the client's properties in `buffer` and the unique key. `set` replaces it. */
  scan = this.#sentScan
  /** Properties that `share` has stored. */
  readonly shared = new PropertyScan()
  /** The properties in `front`. If `combine` follows each `join`, both scans still see a repeated layout. */
  readonly #frontScan = new PropertyScan()
  readonly #target = new ByteView()
  readonly #source = new ByteView()
  readonly #keySource = new ByteView()
  #isJoined = false
  /** Whether the size is checked later, by `makeRoom`. */
  #isReturned = false
  /** Changes when names or positions of the joined properties change. */
  joinedLayout = 0
  /**
   * Whether, after `join`, the value of these properties comes from the message itself and not from
   * its batch.
   */
  doKeysVary = true
  doTagsVary = true
  doesWaitVary = true
  /** Whether a message and a batch with the last checked layouts can be joined. */
  #isJoinable = false
  #checkedLayout = 0
  /**
   * Layout of properties that can be stored unchanged: none must be removed, and there is a unique
   * key.
   */
  #plainLayout = 0
  #checkedSharedLayout = 0
  /**
   * Reads the properties first if those before had no unique key. `scan` then sees them only with
   * their key, so both can recognise a repeated layout.
   */
  readonly #keyless = new PropertyScan()
  #wasKeyless = false
  /** `end` after `finish`; -1 if the properties are not as it has left them. */
  #finishedEnd = -1
  /** Whether properties with the layout `#numbersLayout` include numeric ones. */
  #hasNumbers = false
  #numbersLayout = 0
  /** End of the properties stored by `share`. The broker's own follow. */
  #sharedEnd = SHARED_AT
  #joinedEnd = SHARED_AT
  /** The properties that `addStored` has kept of the last layout. */
  readonly #kept = { layout: 0, drop: [] as readonly string[], indices: [] as number[] }
  readonly #own: Buffer
  readonly #ownSource = new ByteView()
  readonly #ownNames: readonly string[]

  /** @param own properties that every message gets, with their values */
  constructor(own: readonly (readonly [string, string])[]) {
    // a CRC and the mark of a Kafka producer belong to the record from which the message was read
    this.#ownNames = [PropertyName.POP_CK, PropertyName.CRC32, PRODUCER_MARK, ...own.map(([name]) => name)]
    this.#own = Buffer.from(own.map(([name, value]) => `${name}\u0001${value}\u0002`).join(''))
    this.#ownSource.of(this.#own)
    this.#target.of(this.buffer)
    this.buffer[SHARED_AT - 1] = SEPARATOR
  }

  /** Maximum number of bytes that `finish` adds. */
  get ownBytes(): number {
    return this.#own.length + UNIQUE_KEY_BYTES_MAX
  }

  begin(): void {
    this.at = 0
    this.end = 0
    this.frontAt = 0
    this.frontEnd = 0
    this.#finishedEnd = -1
    this.#isJoined = false
    this.#isReturned = false
  }

  /** Adds properties in the format of the log. */
  add(source: Buffer, at: number, end: number): void {
    this.separate()
    this.#checkRoom(end - at)
    this.#source.of(source)
    this.end = copyBytes(this.#target, this.end, this.#source, at, end)
  }

  /** Adds the properties of a stored message, without the broker's own and those in `drop`. */
  addStored(stored: PropertyScan, drop: readonly string[]): void {
    this.separate()
    this.#source.of(stored.buffer)
    const kept = this.#kept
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
    this.separate()
    this.#checkRoom(end - at)
    this.end = unescapeJson(source, at, end, this.buffer, this.end)
  }

  /** Stores the properties added so far as those that all messages of a batch share, for `join`. */
  share(): void {
    const target = this.#target
    this.#sharedEnd = copyBytes(target, SHARED_AT, target, 0, this.end)
    this.shared.read(this.buffer, SHARED_AT, this.#sharedEnd)
    const isOpen = this.end > 0 && this.buffer[this.end - 1] !== SEPARATOR
    if (isOpen) this.buffer[this.#sharedEnd] = SEPARATOR
    this.#joinedEnd = this.#putOwn(this.#sharedEnd + (isOpen ? 1 : 0))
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
   * Like `join`, but copies the properties, removes those that clients must not set, and adds a
   * unique key if there is none.
   * @throws MqError messageIllegal as `finish`
   */
  combine(source: Buffer, at: number, end: number, uniqueKey: () => Buffer): void {
    this.begin()
    this.add(source, at, end)
    this.separate()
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
    this.separate()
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
    this.scan = isStoredAgain ? this.#againScan : this.#sentScan
    const { scan } = this
    if (this.#wasKeyless) this.#addKeyAgain(uniqueKey)
    scan.read(this.buffer, 0, this.end)
    if (scan.layout !== this.#plainLayout) this.#amend(uniqueKey)
    const isCrowded = isReturned && scan.count > INCOMING_PROPERTIES_MAX
    if (isCrowded) this.#strip(OF_EARLIER_DELIVERY)
    this.separate()
    this.end = this.#putOwn(this.end)
    this.#finishedEnd = this.end
    this.#isReturned = isReturned
    if (!isReturned) this.#checkSize(PROPERTIES_BYTES_MAX)
    if (isStoredAgain) return
    this.#checkCount(isCrowded ? scan.count - this.#countOf(ADDED_LATER) : scan.count)
    if (scan.layout !== this.#numbersLayout) {
      this.#hasNumbers = hasNumbers(scan)
      this.#numbersLayout = scan.layout
    }
    if (this.#hasNumbers) checkNumbers(scan)
  }

  /** Replaces the values of some properties, and removes others. */
  set(pairs: readonly (readonly [string, string])[], drop: Iterable<string> = []): void {
    const { scan, buffer } = this
    const names = [...drop]
    for (const pair of pairs) names.push(pair[0])
    // after `finish`, the scan lacks only the broker's own properties
    if (this.#finishedEnd !== this.end || scan.hasAny(names) || names.some(this.#isOwn)) {
      scan.read(buffer, 0, this.end)
      this.#strip(names)
    }
    this.#finishedEnd = -1
    for (const pair of pairs) this.addPair(pair[0], pair[1])
    if (!this.#isReturned) this.#checkSize(PROPERTIES_BYTES_MAX)
    this.scan = this.#changedScan
    this.scan.read(buffer, 0, this.end)
  }

  /**
   * Removes as few of the `spare` properties as necessary, in their order.
   * @throws MqError messageIllegal if the others have more than `bytesMax`
   */
  makeRoom(spare: readonly string[], bytesMax: number): void {
    if (this.end <= bytesMax) return
    this.scan.read(this.buffer, 0, this.end)
    for (const name of spare) if (this.end > bytesMax) this.#strip([name])
    this.#checkSize(bytesMax)
  }

  readonly #isOwn = (name: string): boolean => this.#ownNames.includes(name)

  #countOf(names: readonly string[]): number {
    return names.filter((name) => this.scan.find(name) >= 0).length
  }

  #amend(uniqueKey: () => Buffer): void {
    const { scan } = this
    const { layout } = scan
    // only the broker may set these: they come from an earlier record, or are forged
    this.#strip(this.#ownNames)
    if (scan.find(PropertyName.UNIQ_KEY) < 0) {
      this.#wasKeyless = true
      this.#addKey(uniqueKey())
      scan.read(this.buffer, 0, this.end)
    }
    if (scan.layout === layout) this.#plainLayout = layout
  }

  #addKeyAgain(uniqueKey: () => Buffer): void {
    this.#keyless.read(this.buffer, 0, this.end)
    this.#wasKeyless = this.#keyless.find(PropertyName.UNIQ_KEY) < 0
    if (this.#wasKeyless) this.#addKey(uniqueKey())
  }

  #addKey(key: Buffer): void {
    this.separate()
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

  /** @returns the end of the copy, after its separator */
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
  separate(): void {
    if (this.end > 0 && this.buffer[this.end - 1] !== SEPARATOR) this.buffer[this.end++] = SEPARATOR
  }

  #putOwn(at: number): number {
    return copyBytes(this.#target, at, this.#ownSource, 0, this.#own.length)
  }

  #checkLayouts(): void {
    const { shared } = this
    const scan = this.#frontScan
    const hasOwn = scan.hasAny(this.#ownNames) || shared.hasAny(this.#ownNames)
    const hasKey = scan.find(PropertyName.UNIQ_KEY) >= 0 || shared.find(PropertyName.UNIQ_KEY) >= 0
    this.#isJoinable = hasKey && !hasOwn && scan.count + shared.count <= INCOMING_PROPERTIES_MAX
    this.joinedLayout++
    this.doKeysVary = this.#varies(PropertyName.UNIQ_KEY) || this.#varies(PropertyName.KEYS)
    this.doTagsVary = this.#varies(PropertyName.TAGS)
    this.doesWaitVary = this.#varies(PropertyName.WAIT)
    this.#checkedLayout = scan.layout
    this.#checkedSharedLayout = shared.layout
  }

  #varies(name: string): boolean {
    return this.shared.find(name) < 0 && this.#frontScan.find(name) >= 0
  }

  #checkSize(bytesMax: number): void {
    const bytes = this.end - this.at
    if (bytes > bytesMax)
      throw new MqError('messageIllegal', `the message properties have ${bytes} bytes, more than ${bytesMax}`)
  }

  #checkCount(count: number): void {
    if (count > INCOMING_PROPERTIES_MAX)
      throw new MqError(
        'messageIllegal',
        `the message has ${count} properties, more than ${INCOMING_PROPERTIES_MAX}`,
      )
  }

  #checkRoom(bytes: number): void {
    if (this.end + bytes > SCRATCH_BYTES - PROPERTIES_BYTES_MAX) {
      throw new MqError(
        'messageIllegal',
        `the message properties have ${this.end + bytes} bytes, more than ${PROPERTIES_BYTES_MAX}`,
      )
    }
  }
}

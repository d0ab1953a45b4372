import type { Segments } from '../../segments/segments.ts'
import { type ScrubCheck, SEEK_COST_BYTES } from './scrubber.ts'

/** Verifies all segments, and repairs the files that describe them. */
export function segmentScrub(segments: Segments): ScrubCheck {
  return {
    name: 'segments',
    async *check(from = '') {
      await segments.repairManifest()
      const left = segments.all.filter(({ name }) => name >= from)
      for (const segment of left.sort((one, other) => (one.name < other.name ? -1 : 1))) {
        yield { bytes: SEEK_COST_BYTES, position: segment.name }
        segments.repairDirectoryCopy(segment)
        if (segment.isRemote) continue
        for await (const bytes of segments.reads.check(segment)) yield { bytes }
      }
    },
  }
}

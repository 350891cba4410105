package history

import "slices"

// checkResets: a consumer fetches only at offsets that the cluster has returned, so only a deletion can put one out of range.
func (c *operationChecker) checkResets() {
	for _, reset := range c.operations {
		if reset.Kind != OutOfRange {
			continue
		}
		for partition, offset := range reset.Offsets {
			deletes := func(o Operation) bool {
				return o.Kind == DeleteRecords && o.Phase != Failed && o.Start <= reset.End && offset < o.Offsets[partition]
			}
			if !slices.ContainsFunc(c.operations, deletes) {
				c.find(Reset, "%s: client %d got OFFSET_OUT_OF_RANGE from %s at the valid offset %d", partition, reset.Client, reset.What, offset)
			}
		}
	}
}

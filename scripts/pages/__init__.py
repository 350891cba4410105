"""The generator of the reference pages of the manual. scripts/reference-pages runs it."""

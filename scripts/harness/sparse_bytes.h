/* A large array of bytes in which runs of zeros take no memory. Records with values of zeros take about a tenth of their size. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

enum { PAGE_BYTES = 4096, LINE_BYTES = 64, LINES_PER_PAGE = PAGE_BYTES / LINE_BYTES };

/* Bit N of the mask says whether line N is stored. A page that was never written is nullptr. */
struct page {
    uint64_t mask;
    char lines[];
};

static inline void unpack_page(const struct page *page, char *bytes)
{
    memset(bytes, 0, PAGE_BYTES);
    size_t stored = 0;
    for (size_t line = 0; page && line < LINES_PER_PAGE; line++)
        if (page->mask >> line & 1)
            memcpy(bytes + line * LINE_BYTES, page->lines + stored++ * LINE_BYTES, LINE_BYTES);
}

static inline struct page *pack_page(const char *bytes)
{
    static const char ZEROS[LINE_BYTES];
    uint64_t mask = 0;
    for (size_t line = 0; line < LINES_PER_PAGE; line++)
        if (memcmp(bytes + line * LINE_BYTES, ZEROS, LINE_BYTES) != 0)
            mask |= UINT64_C(1) << line;
    struct page *page = malloc(sizeof *page + __builtin_popcountll(mask) * LINE_BYTES);
    if (!page)
        abort();
    page->mask = mask;
    size_t stored = 0;
    for (size_t line = 0; line < LINES_PER_PAGE; line++)
        if (mask >> line & 1)
            memcpy(page->lines + stored++ * LINE_BYTES, bytes + line * LINE_BYTES, LINE_BYTES);
    return page;
}

static inline size_t bytes_in_first_page(uint64_t offset, size_t bytes)
{
    size_t to_end_of_page = PAGE_BYTES - offset % PAGE_BYTES;
    return bytes < to_end_of_page ? bytes : to_end_of_page;
}

static inline void read_sparse(struct page *const *pages, uint64_t offset, char *target, size_t bytes)
{
    for (size_t part; bytes > 0; offset += part, target += part, bytes -= part) {
        part = bytes_in_first_page(offset, bytes);
        char whole[PAGE_BYTES];
        unpack_page(pages[offset / PAGE_BYTES], whole);
        memcpy(target, whole + offset % PAGE_BYTES, part);
    }
}

static inline void write_sparse(struct page **pages, uint64_t offset, const char *source, size_t bytes)
{
    for (size_t part; bytes > 0; offset += part, source += part, bytes -= part) {
        part = bytes_in_first_page(offset, bytes);
        struct page **page = &pages[offset / PAGE_BYTES];
        char merged[PAGE_BYTES];
        if (part < PAGE_BYTES) {
            unpack_page(*page, merged);
            memcpy(merged + offset % PAGE_BYTES, source, part);
        }
        free(*page);
        *page = pack_page(part < PAGE_BYTES ? merged : source);
    }
}

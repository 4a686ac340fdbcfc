// Scans and watches. Each belongs to one thread, and its destructor ends it.
#pragma once

#include <cstddef>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "kvstore/types.h"

namespace kvstore {
namespace detail {

class Scanner;
class Watcher;

// An input iterator over Source::next(). An error is the last item.
template <class Source, class Item>
class Cursor {
public:
    using value_type = Result<Item>;
    using difference_type = std::ptrdiff_t;

    explicit Cursor(Source& source) : source_(&source) { ++*this; }

    const value_type& operator*() const { return *item_; }
    bool operator==(std::default_sentinel_t /*end*/) const { return !item_; }
    void operator++(int) { ++*this; }
    Cursor& operator++() {
        const bool has_failed = item_ && !item_->ok();
        item_.reset();
        if (has_failed) {
            return *this;
        }
        if (auto next = source_->next(); !next.ok()) {
            item_.emplace(next.error());
        } else if (*next) {
            item_.emplace(std::move(**next));
        }
        return *this;
    }

private:
    Source* source_;
    std::optional<value_type> item_;
};

}  // namespace detail

// An input range of Result<Record>.
class KVSTORE_API Scan {
public:
    explicit Scan(std::unique_ptr<detail::Scanner> scanner);
    Scan(Scan&&) noexcept;
    Scan& operator=(Scan&&) noexcept;
    ~Scan();

    // Returns: nullopt behind the last record. After an error, another call tries again.
    Result<std::optional<Record>> next();
    // The moment that the scan shows, from which a watch can go on. It is empty
    // before the first next(), and for a scan that does not show one moment.
    [[nodiscard]] const Position& position() const;

    auto begin() { return detail::Cursor<Scan, Record>(*this); }
    static std::default_sentinel_t end() { return {}; }

private:
    std::unique_ptr<detail::Scanner> scanner_;
};

// An input range of Result<Event>. It goes on at another node when its node fails.
class KVSTORE_API Watch {
public:
    explicit Watch(std::unique_ptr<detail::Watcher> watcher);
    Watch(Watch&&) noexcept;
    Watch& operator=(Watch&&) noexcept;
    ~Watch();

    // Returns: nullopt if no event came within `wait`. Finding another node may add 0.6 s.
    // Errors:  kCompacted: read the keys anew. kUnavailable, kDeadlineExceeded, kBusy: another
    //          call tries again and misses nothing. A watch that could not begin keeps its error.
    Result<std::optional<Event>> next(Milliseconds wait = Milliseconds::max());

    auto begin() { return detail::Cursor<Watch, Event>(*this); }
    static std::default_sentinel_t end() { return {}; }

private:
    std::unique_ptr<detail::Watcher> watcher_;
};

}  // namespace kvstore

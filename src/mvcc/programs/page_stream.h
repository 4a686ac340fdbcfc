// Logs the pages of large copies in stages while their program runs, so that no workspace holds them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/callback.h"
#include "mvcc/command.h"
#include "mvcc/programs/workspace.h"

namespace kvstore::mvcc {

// A stage is applied in a few milliseconds.
inline constexpr std::size_t kStageBytesMax = 1U << 20U;

// Each stage renews its marker for so long.
inline constexpr std::uint64_t kStageTimeoutMs = 600'000;

// Creates the drop marker of staged pages, or renews it. It views the key.
[[nodiscard]] Operation renew_marker(ByteView marker, std::uint64_t timeout_ms = kStageTimeoutMs);

// Lifetime    One attempt of a program.
// Invariants  each page that it has logged is under one of its drop markers
class PageStream {
public:
    // `log` returns once the stage is applied. False: it has failed, and the program must stop.
    explicit PageStream(Callback<bool(const Command& stage)> log,
                        std::uint64_t timeout_ms = kStageTimeoutMs)
        : log_(std::move(log)), timeout_ms_(timeout_ms) {}

    // These return what `log` does.
    // Requires: the page has a new id. A flush() follows the last page of each id.
    bool add(ByteView page_key, ByteView node);
    bool flush();

    [[nodiscard]] const std::vector<Bytes>& markers() const { return markers_; }
    // Makes the plan keep the pages. It then views this stream.
    // Requires: its workspace has their headers, that is, the program was not rolled back.
    void complete(CommitPlan& plan) const;
    // The command that makes one of markers() expire, so that its pages are deleted.
    [[nodiscard]] static Command abandon(ByteView marker);

private:
    Callback<bool(const Command& stage)> log_;
    std::uint64_t timeout_ms_;
    std::vector<std::pair<Bytes, Bytes>> pages_;  // of the next stage
    std::size_t bytes_ = 0;                       // of those
    std::vector<Bytes> markers_;
};

// A source that shows the pages of its stream once they are flushed.
class StreamingSource : public RecordSource {
public:
    // The program has more pages to copy to `owner` than a workspace should hold.
    // Null: it has to stop.
    virtual PageStream* open_stream(ByteView owner) = 0;

protected:
    ~StreamingSource() = default;
};

}  // namespace kvstore::mvcc

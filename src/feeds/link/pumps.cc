#include "feeds/link/pumps.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "access/authenticator.h"
#include "feeds/link/merger.h"

namespace kvstore::feeds {
namespace {

constexpr std::size_t kRequestsMax = 16;
constexpr std::size_t kWindowBytesMin = 32U << 10U;
constexpr std::size_t kWindowBytesMax = 8U << 20U;
// The window grows while requests take less than this, and shrinks when they take longer.
constexpr Duration kRequestTime = std::chrono::seconds(2);
// With so many requests, this covers a round trip of 160 ms.
constexpr Duration kRequestGap = std::chrono::milliseconds(10);
constexpr Duration kClockPause = std::chrono::seconds(1);

void advance(Progress& progress, const Chunk& chunk, env::Signal& on_progress) {
    if (!chunk.position.empty()) {
        progress.position = chunk.position;
        progress.is_copying = chunk.is_copying;
        progress.has_caught_up = progress.has_caught_up || chunk.has_caught_up;
        on_progress.notify();
    }
}

// Returns: whether to try again. Only this direction waits for a clock.
async::Task<bool> wait_for_clock(PumpContext* context, Progress* progress, Status why) {
    const bool waits = why.code() == Code::kOutOfRange;
    if (waits == progress->waits.ok()) {
        progress->waits = waits ? why : Status();
        context->on_progress.notify();
    }
    if (!waits) {
        co_return false;
    }
    co_return co_await context->stop.sleep(kClockPause);
}

// Also sends the tombstones against which its rows have lost.
async::Task<Status> merge_pulled(PumpContext* context, Progress* progress, const Chunk* chunk) {
    Result<std::vector<LinkRow>> answers = std::vector<LinkRow>();
    for (bool tries = chunk->has_work(); tries;) {
        answers = co_await merge_chunk(&context->shared, &context->link, chunk);
        tries = co_await wait_for_clock(context, progress, answers.status());
    }
    KVSTORE_CO_TRY_OK(answers.status());
    Request request = context->remote.request(Request::Kind::kMerge);
    request.chunk.rows = *std::move(answers);
    Status sent;
    for (bool tries = !request.chunk.rows.empty(); tries;) {
        const Result<Reply> reply = co_await context->remote.call(&request);
        sent = reply.status();
        tries = co_await wait_for_clock(context, progress, sent);
    }
    co_return sent;
}

async::Task<Status> pull_some(PumpContext* context, Progress* progress) {
    KVSTORE_CO_TRY(std::vector<Chunk> chunks, co_await context->remote.read_chunks());
    for (auto chunk = chunks.begin(); chunk != chunks.end(); ++chunk) {
        KVSTORE_CO_TRY_OK(chunk->end);
        // The changes that have come together are written together.
        if (const auto next = std::next(chunk);
            next != chunks.end() && join_chunks(*chunk, *next)) {
            continue;
        }
        KVSTORE_CO_TRY_OK(co_await merge_pulled(context, progress, &*chunk));
        progress->epoch = chunk->epoch;
        advance(*progress, *chunk, context->on_progress);
    }
    co_return Status();
}

}  // namespace

async::Task<void> pull(PumpContext* context, Progress* progress) {
    while (!context->stop.is_stopping()) {
        const Status pulled = co_await pull_some(context, progress);
        if (!pulled.ok()) {
            context->fail(pulled);
        }
    }
}

PushPump::PushPump(PumpContext& context)
    : context_(context),
      signal_(context.shared.env()),
      listener_(context.stop, [this] { signal_.notify(); }) {}

async::Task<Status> PushPump::open() {
    Shared& shared = context_.shared;
    const LinkRecord& link = context_.link;
    Callback<void()> on_ready = [this] {
        signal_.notify();
    };
    std::optional<CopyCursor> cursor;
    if (link.is_ordered) {
        const Request request = context_.remote.request(Request::Kind::kReadCursor);
        KVSTORE_CO_TRY(Reply reply, co_await context_.remote.call(&request));
        cursor = std::move(reply.cursor);
    }
    auto opening = Sender::open(
        &shared, access::relay_context(), &link, std::move(cursor), std::move(on_ready));
    KVSTORE_CO_TRY(sender_, co_await std::move(opening));
    const FeedRecord& feed = sender_->subscription().feed();
    progress = {.epoch = feed.epoch, .is_copying = feed.is_copying};
    co_return Status();
}

bool PushPump::has_room() const {
    std::size_t bytes = 0;
    for (const auto& [number, sent] : sent_) {
        bytes += sent.bytes;
    }
    // A change must not overtake the copy, which would then replace it.
    const bool ends_copy = !sent_.empty() && sent_.rbegin()->second.chunk.is_copy &&
                           !sent_.rbegin()->second.chunk.is_copying;
    return sent_.size() < kRequestsMax && bytes < window_bytes_ && !ends_copy;
}

async::Task<Status> PushPump::exchange(Chunk chunk) {
    Request request = context_.remote.request(Request::Kind::kMerge);
    request.chunk = std::move(chunk);
    Result<Reply> reply = Reply();
    for (bool tries = request.chunk.has_work(); tries;) {
        reply = co_await context_.remote.call(&request);
        tries = co_await wait_for_clock(&context_, &progress, reply.status());
    }
    KVSTORE_CO_TRY_OK(reply.status());
    const Chunk answers{.rows = std::move(reply->answers)};
    co_return co_await merge_pulled(&context_, &progress, &answers);
}

async::Task<void> PushPump::send(std::uint64_t number) {
    Chunk& kept = sent_.at(number).chunk;
    Chunk chunk{.rows = std::move(kept.rows),
                .is_copy = kept.is_copy,
                .from = kept.from,
                .to = kept.to,
                .order = std::move(kept.order)};
    env::Clock& clock = context_.shared.env().clock;
    const MonotonicTime began = clock.now();
    const Status exchanged = co_await exchange(std::move(chunk));
    window_bytes_ =
        std::clamp(clock.now() - began < kRequestTime ? window_bytes_ + sent_.at(number).bytes
                                                      : window_bytes_ / 2,
                   kWindowBytesMin,
                   kWindowBytesMax);
    if (!exchanged.ok()) {
        context_.fail(exchanged);
        co_return;
    }
    sent_.at(number).is_done = true;
    for (; !sent_.empty() && sent_.begin()->second.is_done; sent_.erase(sent_.begin())) {
        advance(progress, sent_.begin()->second.chunk, context_.on_progress);
    }
    signal_.notify();
}

async::Task<void> PushPump::run(bool ends_with_copy) {
    env::Env& env = context_.shared.env();
    async::Gate requests(env.scheduler);
    for (bool is_copying = progress.is_copying;
         !context_.stop.is_stopping() && (is_copying || !ends_with_copy);) {
        Result<std::optional<Chunk>> chunk = std::optional<Chunk>();
        if (has_room()) {
            sender_->limit_bytes(window_bytes_ / 2);
            chunk = co_await sender_->next();
        }
        if (!chunk.ok()) {
            context_.fail(chunk.status());
        } else if (!chunk->has_value()) {
            co_await signal_.wait(Subscription::kCheckInterval);
        } else {
            Sent& sent = sent_[++count_] = {.chunk = **std::move(chunk)};
            is_copying = sent.chunk.is_copying;
            for (const LinkRow& row : sent.chunk.rows) {
                sent.bytes += sizeof(row) + row.key.size() + row.value.size();
            }
            sent.bytes += sent.chunk.order ? sent.chunk.order->staged_pages.size() : 0;
            const bool pauses = sent_.size() > 1 && !sender_->was_full();
            requests.spawn(send(count_));
            if (pauses) {
                co_await env.clock.sleep(kRequestGap);
            }
        }
        co_await async::next_turn(env.scheduler);
    }
    co_await requests.close();
}

}  // namespace kvstore::feeds

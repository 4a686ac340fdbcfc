#include "link.h"

namespace kvstore {
namespace detail {

// Reads pages at a snapshot. Each page names the rest of the range, so any node can go on.
class Scanner {
public:
    Scanner(std::shared_ptr<Link> link, const Range& range, ScanOptions options)
        : channel_(std::move(link)), options_(std::move(options)), rest_(encode_range(range)) {}

    Result<std::optional<Record>> next() {
        while (page_at_ == page_.size()) {
            if (!rest_) {
                return std::nullopt;
            }
            KVSTORE_CHECK(load_page());
        }
        if (options_.stop.stop_requested()) {
            channel_.close();
            return Error{.code = Code::kCancelled, .message = "the scan was cancelled"};
        }
        return std::move(page_[page_at_++]);
    }

    [[nodiscard]] const Position& position() const { return position_; }

private:
    [[nodiscard]] CallOptions within(Milliseconds timeout) const {
        return {.consistency = options_.consistency,
                .max_staleness = options_.max_staleness,
                .timeout = timeout,
                .stop = options_.stop};
    }

    Status take_snapshot(Time deadline) {
        const auto reply = channel_.link()
                               .call({.method = Method::kSnapshot, .body = snapshot_body(*rest_)},
                                     within(time_until(deadline)))
                               .reply;
        if (!reply.is(Code::kUnsupported)) {  // a quorum keyspace has no snapshots
            KVSTORE_CHECK(reply);
            position_ = reply->position;
        }
        needs_snapshot_ = false;
        return {};
    }

    Result<Reply> ask(Time deadline) {
        if (channel_.is_open()) {
            auto reply = channel_.ask({}, within(share_of(deadline))).reply;
            if (reply.ok() || !is_passing(reply.error().code)) {
                return reply;
            }
            channel_.close();
        }
        return channel_
            .ask({.method = Method::kScan,
                  .body = scan_body(*rest_, options_, position_),
                  .flow = Flow::kDownload},
                 within(time_until(deadline)))
            .reply;
    }

    Status load_page() {
        const Time deadline = channel_.link().deadline(options_.timeout);
        if (needs_snapshot_) {
            KVSTORE_CHECK(take_snapshot(deadline));
        }
        auto reply = ask(deadline);
        KVSTORE_CHECK(reply);
        page_ = std::move(reply->records);
        page_at_ = 0;
        rest_ = std::move(reply->rest);
        if (options_.limit > page_.size()) {
            options_.limit -= page_.size();
        } else if (options_.limit != 0) {
            page_.resize(options_.limit);
            rest_.reset();
        }
        if (!rest_) {
            channel_.close();
        }
        return {};
    }

    Channel channel_;
    ScanOptions options_;        // its limit counts down
    std::optional<Bytes> rest_;  // nullopt behind the last page
    bool needs_snapshot_ = options_.consistency == Consistency::kLinearizable;
    Position position_;
    std::vector<Record> page_;
    std::size_t page_at_ = 0;
};

}  // namespace detail

Scan::Scan(std::unique_ptr<detail::Scanner> scanner) : scanner_(std::move(scanner)) {}
Scan::Scan(Scan&&) noexcept = default;
Scan& Scan::operator=(Scan&&) noexcept = default;
Scan::~Scan() = default;

Result<std::optional<Record>> Scan::next() {
    return scanner_->next();
}

const Position& Scan::position() const {
    return scanner_->position();
}

Scan Client::scan(const Range& range, const ScanOptions& options) const {
    return Scan(std::make_unique<detail::Scanner>(link_, range, options));
}

}  // namespace kvstore

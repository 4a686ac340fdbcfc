#include "frontend/etcd/import/source.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <etcd/auth.pb.h>

#include "base/hash.h"
#include "frontend/etcd/internal/keys.h"

namespace kvstore::etcd {
namespace {

constexpr const char* kRangePath = "/etcdserverpb.KV/Range";
constexpr std::size_t kReadBytes = 8U << 20U;
// etcd answers with up to 1,000 revisions at once, and reads those behind a cut again.
constexpr std::size_t kFragmentsBytesMax = 96U << 20U;
constexpr std::int64_t kFirstPageRows = 100;
constexpr std::int64_t kPageRowsMax = 50'000;
constexpr std::size_t kLeasesAtOnce = 64;

template <typename Request>
Request of_all_keys() {
    Request request;
    request.set_key(Bytes(1, '\0'));
    request.set_range_end(Bytes(1, '\0'));
    return request;
}

async::Task<Status> add_lease(Remote* server, std::int64_t id, LeaseTtls* leases) {
    pb::LeaseTimeToLiveRequest request;
    pb::LeaseTimeToLiveResponse response;
    request.set_id(id);
    KVSTORE_CO_TRY_OK(
        co_await server->call("/etcdserverpb.Lease/LeaseTimeToLive", &request, &response));
    if (response.ttl() >= 0) {
        leases->emplace(id, response.grantedttl());
    }
    co_return Status();
}

SourceAccess::Permission permission_of(const std::string& role, const authpb::Permission& given) {
    return {.role = role,
            .reads = given.permtype() != authpb::Permission::WRITE,
            .writes = given.permtype() != authpb::Permission::READ,
            .prefix = prefix_of(given.key(), given.range_end()),
            .key = given.key(),
            .end = given.range_end()};
}

}  // namespace

RecordPages::RecordPages(Remote& server, std::int64_t revision)
    : server_(server), request_(of_all_keys<pb::RangeRequest>()) {
    request_.set_revision(revision);
    request_.set_limit(kFirstPageRows);
}

async::Task<Result<Records>> RecordPages::next() {
    pb::RangeResponse page;
    while (has_more_) {
        const Status read = co_await server_.call(kRangePath, &request_, &page);
        if (read.code() != Code::kTooLarge || request_.limit() == 1) {
            KVSTORE_CO_TRY_OK(read);
            break;
        }
        request_.set_limit(1 + (request_.limit() / kFirstPageRows));
    }
    has_more_ = page.more() && !page.kvs().empty();
    if (has_more_) {
        const auto fitting = static_cast<std::int64_t>(
            kReadBytes * static_cast<std::size_t>(page.kvs_size()) / page.ByteSizeLong());
        request_.set_limit(
            std::clamp<std::int64_t>(fitting, 1, std::min(4 * request_.limit(), kPageRowsMax)));
        request_.set_key(page.kvs().rbegin()->key() + '\0');
    }
    co_return Records(std::move_iterator(page.mutable_kvs()->begin()),
                      std::move_iterator(page.mutable_kvs()->end()));
}

void RecordSum::add(const Records& records) {
    for (const mvccpb::KeyValue& record : records) {
        std::uint64_t numbers = 0;
        for (const std::int64_t number :
             {record.create_revision(), record.mod_revision(), record.version(), record.lease()}) {
            numbers = mix64(numbers + static_cast<std::uint64_t>(number));
        }
        hash += hash64(record.value(), hash64(record.key(), numbers));
        bytes += record.key().size() + record.value().size();
        ++count;
        if (record.lease() != 0) {
            leases.insert(record.lease());
        }
    }
}

async::Task<Result<RecordSum>> load_sum(Remote* server, std::int64_t revision) {
    RecordSum sum;
    for (RecordPages pages(*server, revision);;) {
        KVSTORE_CO_TRY(const Records records, co_await pages.next());
        if (records.empty()) {
            co_return sum;
        }
        sum.add(records);
    }
}

async::Task<Result<std::int64_t>> load_revision(Remote* server) {
    pb::RangeRequest request;
    pb::RangeResponse response;
    request.set_key(Bytes(1, '\0'));
    request.set_count_only(true);
    KVSTORE_CO_TRY_OK(co_await server->call(kRangePath, &request, &response));
    co_return response.header().revision();
}

async::Task<Result<bool>> has_puts_after(Remote* server, std::int64_t revision) {
    auto request = of_all_keys<pb::RangeRequest>();
    pb::RangeResponse response;
    request.set_min_mod_revision(revision + 1);
    request.set_keys_only(true);
    request.set_limit(1);
    KVSTORE_CO_TRY_OK(co_await server->call(kRangePath, &request, &response));
    co_return !response.kvs().empty();
}

async::Task<Result<std::vector<mvccpb::Event>>> load_events(Remote* server,
                                                            std::int64_t after,
                                                            std::int64_t goal) {
    pb::WatchRequest request;
    *request.mutable_create_request() = of_all_keys<pb::WatchCreateRequest>();
    request.mutable_create_request()->set_start_revision(after + 1);
    request.mutable_create_request()->set_fragment(true);
    std::size_t bytes = 0;
    std::int64_t first = 0;
    Remote::IsLast is_last = [&bytes, &first, goal](ByteView message) {
        pb::WatchResponse response;
        if (!response.ParseFromArray(message.data(), static_cast<int>(message.size())) ||
            response.canceled()) {
            return true;
        }
        bytes += message.size();
        if (response.events().empty()) {
            return false;
        }
        first = first != 0 ? first : response.events(0).kv().mod_revision();
        const std::int64_t last = response.events().rbegin()->kv().mod_revision();
        return response.fragment() ? bytes >= kFragmentsBytesMax && last > first
                                   : bytes >= kReadBytes || last >= goal;
    };
    KVSTORE_CO_TRY(const std::vector<Bytes> messages,
                   co_await server->stream("/etcdserverpb.Watch/Watch", &request, &is_last));
    std::vector<mvccpb::Event> events;
    bool ends_in_fragment = false;
    for (const Bytes& message : messages) {
        pb::WatchResponse response;
        if (!response.ParseFromString(message) || response.canceled()) {
            co_return Status(
                response.compact_revision() != 0 ? Code::kCompacted : Code::kInvalidArgument,
                server->name() + " does not give the changes after revision " +
                    std::to_string(after) + ": " +
                    (response.compact_revision() != 0 ? "they are compacted"
                                                      : response.cancel_reason()));
        }
        std::ranges::move(*response.mutable_events(), std::back_inserter(events));
        ends_in_fragment = response.fragment();
    }
    if (ends_in_fragment && !events.empty()) {
        std::erase_if(events, [last = events.back().kv().mod_revision()](const auto& event) {
            return event.kv().mod_revision() == last;
        });
    }
    co_return events;
}

async::Task<Result<LeaseTtls>> load_leases(Remote* server) {
    const pb::LeaseLeasesRequest request;
    pb::LeaseLeasesResponse listed;
    KVSTORE_CO_TRY_OK(co_await server->call("/etcdserverpb.Lease/LeaseLeases", &request, &listed));
    LeaseTtls leases;
    for (int next = 0; next < listed.leases_size();) {
        std::vector<async::Task<Status>> asking;
        for (; next < listed.leases_size() && asking.size() < kLeasesAtOnce; ++next) {
            asking.push_back(add_lease(server, listed.leases(next).id(), &leases));
        }
        KVSTORE_CO_TRY_OK(co_await server->run_all(std::move(asking)));
    }
    co_return leases;
}

async::Task<Result<SourceAccess>> load_access(Remote* server) {
    SourceAccess access;
    const pb::AuthRoleListRequest list_roles;
    pb::AuthRoleListResponse roles;
    KVSTORE_CO_TRY_OK(co_await server->call("/etcdserverpb.Auth/RoleList", &list_roles, &roles));
    for (const std::string& name : roles.roles()) {
        pb::AuthRoleGetRequest request;
        pb::AuthRoleGetResponse role;
        request.set_role(name);
        KVSTORE_CO_TRY_OK(co_await server->call("/etcdserverpb.Auth/RoleGet", &request, &role));
        for (const authpb::Permission& each : role.perm()) {
            access.permissions.push_back(permission_of(name, each));
        }
    }
    const pb::AuthUserListRequest list_users;
    pb::AuthUserListResponse users;
    KVSTORE_CO_TRY_OK(co_await server->call("/etcdserverpb.Auth/UserList", &list_users, &users));
    for (const std::string& name : users.users()) {
        pb::AuthUserGetRequest request;
        pb::AuthUserGetResponse user;
        request.set_name(name);
        KVSTORE_CO_TRY_OK(co_await server->call("/etcdserverpb.Auth/UserGet", &request, &user));
        access.users.push_back({.name = name, .roles = {user.roles().begin(), user.roles().end()}});
    }
    co_return access;
}

}  // namespace kvstore::etcd

#include "security/tls_env.h"

#include <optional>
#include <utility>

namespace kvstore::security {

// The cores as one of them sees them: the same, but for their envs.
class TlsEnv::Core final : public env::Cores {
public:
    Core(const TlsEnv& all, env::Env& inner, env::CoreId self, std::shared_ptr<TlsCounts> counts)
        : network(inner, std::move(counts)),
          outer{.scheduler = inner.scheduler,
                .clock = inner.clock,
                .disk = inner.disk,
                .network = network,
                .entropy = inner.entropy,
                .cores = *this},
          all_(all),
          inner_(inner.cores),
          self_(self),
          count_(all.inner_.cores.count()) {}

    [[nodiscard]] std::uint32_t count() const override { return count_; }
    [[nodiscard]] env::CoreId self() const override { return self_; }
    [[nodiscard]] env::Env& env_of(env::CoreId core) const override {
        return all_.cores_[core.value()]->outer;
    }
    [[nodiscard]] Duration busy_time(env::CoreId core) const override {
        return inner_.busy_time(core);
    }
    [[nodiscard]] std::optional<Duration> find_waiting_time(env::CoreId core) const override {
        return inner_.find_waiting_time(core);
    }
    [[nodiscard]] std::optional<Duration> find_idle_time() const override {
        return inner_.find_idle_time();
    }
    void share_thread(env::CoreId core, bool is_shared) override {
        inner_.share_thread(core, is_shared);
    }
    void post(env::CoreId core, Callback<void()> work) override {
        inner_.post(core, std::move(work));
    }

    TlsNetwork network;
    env::Env outer;

private:
    const TlsEnv& all_;
    env::Cores& inner_;
    const env::CoreId self_;
    const std::uint32_t count_;
};

TlsEnv::TlsEnv(env::Env& inner,
               const std::shared_ptr<const crypto::TlsContext>& context,
               const std::shared_ptr<TlsCounts>& counts)
    : inner_(inner) {
    for (std::uint32_t number = 0; number < inner.cores.count(); ++number) {
        const env::CoreId core(number);
        env::Env& there = core == inner.cores.self() ? inner : inner.cores.env_of(core);
        cores_.push_back(std::make_unique<Core>(*this, there, core, counts));
        cores_.back()->network.set_context(context);
    }
}

TlsEnv::~TlsEnv() = default;

env::Env& TlsEnv::env() const {
    return cores_[inner_.cores.self().value()]->outer;
}

TlsNetwork& TlsEnv::network(env::CoreId core) const {
    return cores_[core.value()]->network;
}

void TlsEnv::set_context(const std::shared_ptr<const crypto::TlsContext>& context) {
    for (const std::unique_ptr<Core>& core : cores_) {
        if (core->self() == inner_.cores.self()) {
            core->network.set_context(context);
        } else {
            inner_.cores.post(core->self(),
                              [&there = core->network, context] { there.set_context(context); });
        }
    }
}

}  // namespace kvstore::security
